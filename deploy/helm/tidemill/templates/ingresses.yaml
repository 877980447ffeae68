{{- range $role := list "broker" "registry" "connect" "sql" "console" }}
{{- $values := get $.Values $role }}
{{- with $values.ingress }}
{{- if eq $role "broker" }}{{ fail "broker.ingress: an Ingress carries only HTTP; use broker.externalListeners" }}{{ end }}
{{- if $values.replicas }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ $.Release.Name }}-{{ $role }}
  labels: {{- include "tidemill.selector" (dict "root" $ "role" $role) | nindent 4 }}
  annotations: {{ toJson (.annotations | default dict) }}
spec:
  {{- with .className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- if .tlsSecret }}
  tls:
    - { hosts: [{{ quote .host }}], secretName: {{ quote .tlsSecret }} }
  {{- end }}
  rules:
    - host: {{ quote .host }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service: { name: {{ $.Release.Name }}-{{ $role }}, port: { name: http } }
{{- end }}
{{- end }}
{{- end }}
