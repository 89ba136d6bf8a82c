# SPDX-License-Identifier: Apache-2.0
{{- $name := include "leat.name" . }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- include "leat.labels" . | nindent 4 }}
spec:
  clusterIP: None
  # Brokers must find each other before they can be ready.
  publishNotReadyAddresses: true
  selector: {{- include "leat.selector" . | nindent 4 }}
  ports:
    - {name: leat, port: 9092}
    - {name: http, port: 9644}
{{- $external := .Values.external }}
{{- range $i, $broker := $external.brokers }}
{{- if lt $i (int $.Values.replicas) }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-{{ add1 $i }}-ext
  labels: {{- include "leat.labels" $ | replace "component: broker" "component: external" | nindent 4 }}
  annotations: {{ merge (dict) ($broker.annotations | default dict) $external.annotations | toJson }}
spec:
  type: {{ $external.type }}
  # A broker leads partitions before all of its replicas are in sync.
  publishNotReadyAddresses: true
  {{- if eq $external.type "LoadBalancer" }}
  loadBalancerSourceRanges: {{ toJson $external.sourceRanges }}
  {{- end }}
  selector:
    statefulset.kubernetes.io/pod-name: {{ $name }}-{{ add1 $i }}
  ports:
    - name: external
      port: {{ $broker.port }}
      targetPort: external
      {{- if eq $external.type "NodePort" }}
      nodePort: {{ $broker.port }}
      {{- end }}
{{- end }}
{{- end }}
