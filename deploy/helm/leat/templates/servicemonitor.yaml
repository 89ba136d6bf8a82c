{{- /* SPDX-License-Identifier: Apache-2.0 */}}
{{- if .Values.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "leat.name" . }}
  labels: {{ merge (dict) .Values.serviceMonitor.labels (include "leat.labels" . | fromYaml) | toJson }}
spec:
  selector:
    matchLabels: {{- include "leat.selector" . | nindent 6 }}
  endpoints:
    - {port: http, path: /metrics, interval: {{ .Values.serviceMonitor.interval }}}
{{- end }}
