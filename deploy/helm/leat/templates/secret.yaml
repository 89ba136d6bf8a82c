{{- /* SPDX-License-Identifier: Apache-2.0 */}}
{{- if not .Values.clusterSecret }}
{{- $name := print (include "leat.name" .) "-cluster" }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{- include "leat.labels" . | nindent 4 }}
  # The cluster's id is derived from the secret, so it must last as long as the volumes.
  annotations: {helm.sh/resource-policy: keep}
# `helm template` generates another secret each time. Kubernetes then refuses to replace this one.
immutable: true
data:
  cluster.secret: {{ lookup "v1" "Secret" .Release.Namespace $name | dig "data" "cluster.secret" (randAlphaNum 64 | b64enc) }}
{{- end }}
