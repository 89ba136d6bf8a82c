# SPDX-License-Identifier: Apache-2.0
apiVersion: v2
name: leat
description: Leat, a Kafka-compatible message broker
type: application
version: 0.19.0
appVersion: "0.19.0"
kubeVersion: ">=1.28.0-0"
annotations:
  licenses: Apache-2.0
