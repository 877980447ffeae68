{{- range $role, $spec := include "tidemill.roles" . | fromYaml }}
{{- if (get $.Values $role).replicas }}
{{- $selector := include "tidemill.selector" (dict "root" $ "role" $role) }}
{{- range $suffix := list "" "-pods" }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $.Release.Name }}-{{ $role }}{{ $suffix }}
  labels: {{- $selector | nindent 4 }}
spec:
  {{- if $suffix }}
  clusterIP: None
  # Voters must find each other before any of them is ready.
  publishNotReadyAddresses: true
  {{- end }}
  selector: {{- $selector | nindent 4 }}
  ports:
    {{- range $name, $port := $spec.ports }}
    - { name: {{ $name }}, port: {{ $port }} }
    {{- end }}
{{- end }}
{{- end }}
{{- end }}
