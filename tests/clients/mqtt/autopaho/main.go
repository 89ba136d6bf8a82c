// SPDX-License-Identifier: Apache-2.0

// autopaho as a program of ../README.md. Its queue does not report acknowledgements.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"net/url"
	"os"
	"strings"

	"github.com/eclipse/paho.golang/autopaho"
	"github.com/eclipse/paho.golang/paho"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	ctx, qos, name := context.Background(), os.Args[3][0]-'0', os.Args[4]
	config := autopaho.ClientConfig{SessionExpiryInterval: 3600}
	for _, host := range strings.Split(os.Args[1], ",") {
		config.ServerUrls = append(config.ServerUrls, &url.URL{Scheme: "mqtt", Host: host + ":1883"})
	}
	config.ClientID = name
	config.OnPublishReceived = append(config.OnPublishReceived,
		func(message paho.PublishReceived) (bool, error) {
			fmt.Printf("received %s\n", message.Packet.Payload)
			return true, nil
		})
	client, err := autopaho.NewConnection(ctx, config)
	check(err)
	check(client.AwaitConnection(ctx))
	_, err = client.Subscribe(ctx, &paho.Subscribe{
		Subscriptions: []paho.SubscribeOptions{{Topic: name, QoS: qos}}})
	check(err)
	fmt.Println("subscribed")
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		check(client.PublishViaQueue(ctx, &autopaho.QueuePublish{
			Publish: &paho.Publish{Topic: name, QoS: qos, Payload: []byte(lines.Text())}}))
	}
}
