{{- /* SPDX-License-Identifier: Apache-2.0 */}}
{{- if .Values.tls.issuerRef }}
{{- $name := include "leat.name" . }}
{{- $domain := include "leat.domain" . }}
{{- $names := list (print "*." $domain) $domain (print $domain ".cluster.local") (print $name "." .Release.Namespace) $name }}
{{- $addresses := list }}
{{- range .Values.external.brokers }}
  {{- if regexMatch "^[0-9.]+$" .host }}
    {{- $addresses = append $addresses .host }}
  {{- else }}
    {{- $names = append $names .host }}
  {{- end }}
{{- end }}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}
  labels: {{- include "leat.labels" . | nindent 4 }}
spec:
  secretName: {{ include "leat.tlsSecret" . }}
  issuerRef: {{ toJson .Values.tls.issuerRef }}
  commonName: {{ $name }}
  dnsNames: {{ uniq $names | toJson }}
  ipAddresses: {{ uniq $addresses | toJson }}
  # Brokers present the certificate to each other as clients, too.
  usages: [digital signature, key encipherment, server auth, client auth]
  # Brokers report certificate_expires during the last 30 days.
  duration: 2160h0m0s
  renewBefore: 840h0m0s
{{- end }}
