{{- range $role, $spec := include "tidemill.roles" . | fromYaml }}
{{- $values := get $.Values $role }}
{{- if $values.replicas }}
{{- $selector := include "tidemill.selector" (dict "root" $ "role" $role) }}
{{- range $suffix := list "" "-pods" }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $.Release.Name }}-{{ $role }}{{ $suffix }}
  labels: {{- $selector | nindent 4 }}
  {{- if and $values.serviceAnnotations (not $suffix) }}
  annotations: {{ toJson $values.serviceAnnotations }}
  {{- end }}
spec:
  {{- if $suffix }}
  clusterIP: None
  # Voters must find each other before any of them is ready.
  publishNotReadyAddresses: true
  {{- else if eq $role "broker" }}
  # Full disks or a lost quorum make every broker unready, and clients must still connect, for example to delete a topic.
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
