// SPDX-License-Identifier: Apache-2.0

// franz-go on secured brokers. ../README.md says what is asked and answered.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

const patience = 30 * time.Second

func encrypted(asked map[string]string) (*tls.Config, error) {
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	authority, err := os.ReadFile(asked["ca"])
	if err != nil {
		return nil, err
	}
	config.RootCAs.AppendCertsFromPEM(authority)
	if asked["certificate"] != "" {
		pair, err := tls.LoadX509KeyPair(asked["certificate"], asked["key"])
		if err != nil {
			return nil, err
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return config, nil
}

func login(asked map[string]string) sasl.Mechanism {
	user, password := asked["user"], asked["password"]
	switch asked["mechanism"] {
	case "PLAIN":
		return plain.Auth{User: user, Pass: password}.AsMechanism()
	case "SCRAM-SHA-256":
		return scram.Auth{User: user, Pass: password}.AsSha256Mechanism()
	case "SCRAM-SHA-512":
		return scram.Auth{User: user, Pass: password}.AsSha512Mechanism()
	case "OAUTHBEARER":
		return oauth.Auth{Token: asked["token"]}.AsMechanism()
	}
	return nil
}

func answer(asked map[string]string) error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	config, err := encrypted(asked)
	if err != nil {
		return err
	}
	options := []kgo.Opt{kgo.SeedBrokers(strings.Split(asked["brokers"], ",")...), kgo.DialTLSConfig(config)}
	if mechanism := login(asked); mechanism != nil {
		options = append(options, kgo.SASL(mechanism))
	}
	if asked["do"] == "consume" {
		options = append(options, kgo.ConsumerGroup(asked["group"]), kgo.ConsumeTopics(asked["topic"]),
			kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		return err
	}
	defer client.Close()
	if err := client.Ping(ctx); err != nil {
		return err
	}
	switch asked["do"] {
	case "produce":
		return client.ProduceSync(ctx, &kgo.Record{Topic: asked["topic"], Value: []byte("value")}).FirstErr()
	case "consume":
		return client.PollFetches(ctx).Err()
	}
	_, err = kadm.NewClient(client).CreateTopic(ctx, 1, 1, nil, asked["topic"])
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
