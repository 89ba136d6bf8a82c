{{- /* SPDX-License-Identifier: Apache-2.0

Rules that values.schema.json cannot express. `lookup` finds nothing under `helm template`. */}}
{{- $name := include "leat.name" . }}
{{- $replicas := int .Values.replicas }}
{{- $voters := int .Values.voters }}
{{- if lt $replicas $voters }}
  {{- fail "replicas must be at least voters; for a single broker, set both to 1" }}
{{- end }}
{{- range $key, $list := dict "external.brokers" .Values.external.brokers "rack.names" .Values.rack.names }}
  {{- if and $list (lt (len $list) $replicas) }}
    {{- fail (printf "%s needs an entry for each of the %d brokers" $key $replicas) }}
  {{- end }}
{{- end }}
{{- if and .Values.tls.secret .Values.tls.issuerRef }}
  {{- fail "set tls.secret or tls.issuerRef, not both" }}
{{- end }}
{{- if and .Values.auth.users (not .Values.auth.adminSecret) }}
  {{- fail "auth.users needs auth.adminSecret" }}
{{- end }}
{{- if and .Values.external.brokers (not .Values.auth.adminSecret) (not .Values.external.allowAnonymous) }}
  {{- fail "external.brokers needs auth.adminSecret, or external.allowAnonymous=true" }}
{{- end }}

{{- /* Empty brokers that are a majority of `controllers` form a new cluster if they reach no other. */}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
  {{- $before := dig "metadata" "annotations" "leat/voters" $voters . | int }}
  {{- $ready := dig "status" "readyReplicas" 0 . | int }}
  {{- if and (gt $voters $before) (or (lt $ready $voters) (lt $ready (int .spec.replicas))) }}
    {{- fail (printf "keep voters=%d until %d or more brokers run and all are ready: raise replicas first" $before $voters) }}
  {{- else if and (eq $voters 1) (gt $before 1) }}
    {{- fail "voters cannot return to 1: with an empty volume, broker 1 would form a new cluster" }}
  {{- end }}
{{- else }}
  {{- $first := lookup "v1" "PersistentVolumeClaim" .Release.Namespace (printf "data-%s-1" $name) }}
  {{- $last := lookup "v1" "PersistentVolumeClaim" .Release.Namespace (printf "data-%s-%d" $name $voters) }}
  {{- if and $first (not $last) }}
    {{- fail "the volumes of an earlier installation with fewer voters exist: install with its value of voters" }}
  {{- end }}
{{- end }}
