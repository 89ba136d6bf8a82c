# SPDX-License-Identifier: Apache-2.0
# The settings that differ between brokers.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "leat.name" . }}
  labels: {{- include "leat.labels" . | nindent 4 }}
data:
  {{- range $i := until (int .Values.replicas) }}
  {{ include "leat.name" $ }}-{{ add1 $i }}.conf: |
    node.id = {{ add1 $i }}
    advertise = {{ include "leat.address" (list $ (add1 $i)) }}
    {{- if lt $i (len $.Values.external.brokers) }}
      {{- with index $.Values.external.brokers $i }},EXTERNAL://{{ .host }}:{{ .port }}{{ end }}
    {{- end }}
    {{- if lt $i (len $.Values.rack.names) }}
    rack = {{ index $.Values.rack.names $i }}
    {{- end }}
  {{- end }}
