{{/* SPDX-License-Identifier: Apache-2.0 */}}

{{/* 52 characters is the longest name with which a StatefulSet can create pods. */}}
{{- define "leat.name" -}}
{{ contains "leat" .Release.Name | ternary .Release.Name (print .Release.Name "-leat") | trunc 52 | trimSuffix "-" }}
{{- end }}

{{- define "leat.domain" -}}
{{ include "leat.name" . }}.{{ .Release.Namespace }}.svc
{{- end }}

{{/* Takes the root context and a broker's id. */}}
{{- define "leat.address" -}}
{{ include "leat.name" (first .) }}-{{ last . }}.{{ include "leat.domain" (first .) }}:9092
{{- end }}

{{- define "leat.selector" -}}
app.kubernetes.io/name: leat
app.kubernetes.io/instance: {{ .Release.Name | quote }}
app.kubernetes.io/component: broker
{{- end }}

{{- define "leat.labels" -}}
{{ include "leat.selector" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version | replace "+" "_" }}
{{- end }}

{{/* The name of the Secret with the certificate; empty without TLS. */}}
{{- define "leat.tlsSecret" -}}
{{ if .Values.tls.issuerRef }}{{ include "leat.name" . }}-tls{{ else }}{{ .Values.tls.secret }}{{ end }}
{{- end }}

{{/* The settings that all brokers share, as arguments. */}}
{{- define "leat.args" -}}
{{- $controllers := list }}
{{- range $id := untilStep 1 (add1 .Values.voters | int) 1 }}
  {{- $controllers = append $controllers (printf "%d@%s" $id (include "leat.address" (list $ $id))) }}
{{- end }}
{{- $s := dict "data" "/data/leat" "listen" "0.0.0.0:9092" "http.listen" "0.0.0.0:9644" "log.format" "json" }}
{{- $s = merge $s (dict "controllers" (join "," $controllers) "cluster.secret.file" "/secret/cluster.secret") }}
{{- $s = merge $s (dict "shards" "$(CPUS)" "memory.limit" "$(MEMORY)") }}
{{- if gt (len $controllers) 1 }}
  {{- $s = merge $s (dict "default.replication.factor" 3 "min.insync.replicas" 2) }}
{{- end }}
{{- /* Leaderships return after two intervals, which is 60 s by default. */}}
{{- if gt (int .Values.readinessDelaySeconds) 60 }}
  {{- $s = set $s "leader.balance.interval.ms" (mul .Values.readinessDelaySeconds 500) }}
{{- end }}
{{- if and .Values.rack.fromZone (not .Values.rack.names) }}
  {{- $s = set $s "rack" "$(ZONE)" }}
{{- end }}
{{- if .Values.external.brokers }}
  {{- $s = set $s "listen" "0.0.0.0:9092,EXTERNAL://0.0.0.0:9094" }}
{{- end }}
{{- if include "leat.tlsSecret" . }}
  {{- $s = merge $s (dict "tls" .Values.tls.mode "ssl.truststore.certificates" "/tls/ca.crt") }}
  {{- $s = merge $s (dict "ssl.keystore.certificate.chain" "/tls/tls.crt" "ssl.keystore.key" "/tls/tls.key") }}
{{- end }}
{{- if .Values.auth.adminSecret }}
  {{- $s = merge $s (dict "login" (join "," .Values.auth.mechanisms) "first.users.file" "/admin/first.users") }}
  {{- $s = merge $s (dict "acl" .Values.auth.acl "super.users" (print "User:" (prepend .Values.auth.superUsers "admin" | join ";User:"))) }}
{{- end }}
{{- /* Kubernetes expands $(NAME), and $$ to $. toJson prints large numbers without an exponent. */}}
{{- range $key, $value := .Values.settings }}
  {{- if kindIs "string" $value }}
    {{- $s = set $s $key (replace "$" "$$" $value) }}
  {{- else if not (kindIs "invalid" $value) }}
    {{- $s = set $s $key (toJson $value) }}
  {{- end }}
{{- end -}}
- --config=/config/$(POD).conf
{{- range $key, $value := $s }}
- {{ printf "--%s=%v" $key $value | toJson }}
{{- end }}
{{- end }}

{{/* What the brokers' pods and the users' Job have in common. */}}
{{- define "leat.pod" -}}
# leatd rejects LEAT_ variables that are not settings, such as LEAT_SERVICE_HOST.
enableServiceLinks: false
automountServiceAccountToken: false
securityContext: {{ toJson .Values.podSecurityContext }}
nodeSelector: {{ toJson .Values.nodeSelector }}
tolerations: {{ toJson .Values.tolerations }}
priorityClassName: {{ quote .Values.priorityClassName }}
imagePullSecrets: [{{ range .Values.image.pullSecrets }}{name: {{ quote . }}}, {{ end }}]
{{- end }}

{{- define "leat.restricted" -}}
securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
{{- end }}

{{- define "leat.toolResources" -}}
resources: {requests: {cpu: 50m, memory: 64Mi}, limits: {cpu: 500m, memory: 64Mi}}
{{- end }}

{{/* A container of the Leat image. It ends with volumeMounts, so that more can follow. */}}
{{- define "leat.container" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
{{ include "leat.restricted" . }}
volumeMounts:
  - {name: profile, mountPath: /profile}
  {{- if include "leat.tlsSecret" . }}
  - {name: tls, mountPath: /tls, readOnly: true}
  {{- end }}
  {{- if .Values.auth.adminSecret }}
  - {name: admin, mountPath: /admin, readOnly: true}
  {{- end }}
{{- end }}

{{- define "leat.volumes" -}}
- {name: profile, emptyDir: {medium: Memory}}
{{- with include "leat.tlsSecret" . }}
- {name: tls, secret: {secretName: {{ quote . }}, defaultMode: 0440}}
{{- end }}
{{- with .Values.auth.adminSecret }}
- {name: admin, secret: {secretName: {{ quote . }}, defaultMode: 0440}}
{{- end }}
{{- end }}

{{- define "leat.profileEnv" -}}
- {name: XDG_CONFIG_HOME, value: /profile}
- {name: LEAT_PROFILE, value: admin}
{{- end }}

{{/* An init container that writes the profile with which `leat` connects from inside the pod. */}}
{{- define "leat.profile" -}}
{{- $servers := list }}
{{- range $id := untilStep 1 (add1 .Values.voters | int) 1 }}
  {{- $servers = append $servers (include "leat.address" (list $ $id)) }}
{{- end }}
{{- $tls := include "leat.tlsSecret" . -}}
- name: profile
  command: [leat, profile, create, admin]
  args:
    - bootstrap.servers={{ join "," $servers }}
    - security.protocol={{ if .Values.auth.adminSecret }}sasl_{{ end }}{{ if $tls }}ssl{{ else }}plaintext{{ end }}
    {{- if $tls }}
    - ssl.ca.location=/tls/ca.crt
    {{- end }}
    {{- if .Values.auth.adminSecret }}
    - sasl.mechanism=SCRAM-SHA-256
    - sasl.username=admin
    - --password-file=/admin/password
    {{- end }}
  env: [{name: XDG_CONFIG_HOME, value: /profile}]
  {{- include "leat.toolResources" . | nindent 2 }}
  {{- include "leat.container" . | nindent 2 }}
{{- end }}
