{{- /* SPDX-License-Identifier: Apache-2.0 */}}
{{- if .Values.auth.users }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "leat.name" . }}-users
  labels: {{- include "leat.labels" . | replace "component: broker" "component: users" | nindent 4 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  activeDeadlineSeconds: 900
  template:
    metadata:
      labels: {{- include "leat.selector" . | replace "component: broker" "component: users" | nindent 8 }}
    spec:
      {{- include "leat.pod" . | nindent 6 }}
      restartPolicy: Never
      initContainers:
        {{- include "leat.profile" . | nindent 8 }}
        # The Leat image has no shell.
        - name: shell
          image: {{ quote .Values.auth.shellImage }}
          command: [/bin/busybox, cp, /bin/busybox, /shell/sh]
          {{- include "leat.restricted" . | nindent 10 }}
          {{- include "leat.toolResources" . | nindent 10 }}
          volumeMounts: [{name: shell, mountPath: /shell}]
      containers:
        - name: users
          command: [/shell/sh, -ec]
          args:
            # The schema admits no ' or $ in these values. Rules that deny come before those that allow.
            - |
              leat cluster wait --count {{ .Values.voters }} --timeout 5m
              {{- range $i, $user := .Values.auth.users }}
              {{- range $deny := list true false }}
              {{- range $user.acls }}
              {{- if eq $deny (.deny | default false) }}
              leat acl add {{ if .deny }}--deny {{ end }}{{ with .host }}--host '{{ . }}' {{ end }}-- '{{ $user.name }}' {{ join "," .operations }} '{{ join "' '" .resources }}'
              {{- end }}
              {{- end }}
              {{- end }}
              if leat user list '{{ .name }}' >/dev/null 2>&1; then verb=password; else verb=add; fi
              leat user $verb '{{ .name }}' --password-file /passwords/{{ $i }}
              {{- end }}
          env: {{- include "leat.profileEnv" . | nindent 12 }}
          {{- include "leat.toolResources" . | nindent 10 }}
          {{- include "leat.container" . | nindent 10 }}
            - {name: shell, mountPath: /shell, readOnly: true}
            - {name: passwords, mountPath: /passwords, readOnly: true}
      volumes:
        {{- include "leat.volumes" . | nindent 8 }}
        - {name: shell, emptyDir: {}}
        - name: passwords
          projected:
            defaultMode: 0440
            sources:
              {{- range $i, $user := .Values.auth.users }}
              - secret: {name: {{ quote .secret }}, items: [{key: {{ .key | default "password" | quote }}, path: "{{ $i }}"}]}
              {{- end }}
{{- end }}
