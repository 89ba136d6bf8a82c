// SPDX-License-Identifier: Apache-2.0

// Sarama on secured brokers. ../README.md says what is asked and answered.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/IBM/sarama"
	"github.com/xdg-go/scram"
)

const patience = 30 * time.Second

// Sarama leaves SCRAM to its users; this is its own example.
type scramClient struct {
	*scram.ClientConversation
	hash scram.HashGeneratorFcn
}

func (c *scramClient) Begin(user, password, authzID string) error {
	client, err := c.hash.NewClient(user, password, authzID)
	if err == nil {
		c.ClientConversation = client.NewConversation()
	}
	return err
}

type token string

func (t token) Token() (*sarama.AccessToken, error) {
	return &sarama.AccessToken{Token: string(t)}, nil
}

func configure(asked map[string]string) (*sarama.Config, error) {
	config := sarama.NewConfig()
	config.Metadata.Retry.Max = 0
	config.Consumer.Group.Rebalance.Retry.Max = 0
	config.Producer.Return.Successes = true
	config.Consumer.Offsets.Initial = sarama.OffsetOldest

	authority, err := os.ReadFile(asked["ca"])
	if err != nil {
		return nil, err
	}
	config.Net.TLS.Enable = true
	config.Net.TLS.Config = &tls.Config{RootCAs: x509.NewCertPool()}
	config.Net.TLS.Config.RootCAs.AppendCertsFromPEM(authority)
	if asked["certificate"] != "" {
		pair, err := tls.LoadX509KeyPair(asked["certificate"], asked["key"])
		if err != nil {
			return nil, err
		}
		config.Net.TLS.Config.Certificates = []tls.Certificate{pair}
	}

	if asked["mechanism"] == "" {
		return config, nil
	}
	hash := scram.SHA256
	if asked["mechanism"] == sarama.SASLTypeSCRAMSHA512 {
		hash = scram.SHA512
	}
	config.Net.SASL.Enable = true
	config.Net.SASL.Mechanism = sarama.SASLMechanism(asked["mechanism"])
	config.Net.SASL.User, config.Net.SASL.Password = asked["user"], asked["password"]
	config.Net.SASL.TokenProvider = token(asked["token"])
	config.Net.SASL.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient { return &scramClient{hash: hash} }
	return config, nil
}

// first ends its group with the first record.
type first struct{ came chan<- error }

func (first) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (first) Cleanup(sarama.ConsumerGroupSession) error { return nil }
func (f first) ConsumeClaim(_ sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	if _, open := <-claim.Messages(); open {
		f.came <- nil
	}
	return nil
}

func consume(asked map[string]string, config *sarama.Config) error {
	group, err := sarama.NewConsumerGroup(strings.Split(asked["brokers"], ","), asked["group"], config)
	if err != nil {
		return err
	}
	defer group.Close()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	came := make(chan error, 2)
	go func() { came <- group.Consume(ctx, []string{asked["topic"]}, first{came}) }()
	return <-came
}

func answer(asked map[string]string) error {
	config, err := configure(asked)
	if err != nil {
		return err
	}
	brokers := strings.Split(asked["brokers"], ",")
	switch asked["do"] {
	case "produce":
		producer, err := sarama.NewSyncProducer(brokers, config)
		if err != nil {
			return err
		}
		defer producer.Close()
		_, _, err = producer.SendMessage(&sarama.ProducerMessage{
			Topic: asked["topic"], Value: sarama.StringEncoder("value")})
		return err
	case "consume":
		return consume(asked, config)
	}
	admin, err := sarama.NewClusterAdmin(brokers, config)
	if err != nil {
		return err
	}
	defer admin.Close()
	err = admin.CreateTopic(asked["topic"], &sarama.TopicDetail{NumPartitions: 1, ReplicationFactor: 1}, false)
	var refused *sarama.TopicError
	if errors.As(err, &refused) {
		return refused.Err
	}
	return err
}

func main() {
	lines := bufio.NewScanner(os.Stdin)
	for lines.Buffer(nil, 1<<20); lines.Scan(); {
		asked := map[string]string{}
		for _, word := range strings.Fields(lines.Text()) {
			name, value, _ := strings.Cut(word, "=")
			asked[name] = value
		}
		said := "done"
		if err := answer(asked); err != nil {
			said = strings.Join(strings.Fields(err.Error()), " ")
		}
		fmt.Println(said)
	}
}
