{{- if .Values.podMonitor }}
{{- range $role, $spec := include "tidemill.roles" . | fromYaml }}
{{- $values := get $.Values $role }}
{{- if $values.replicas }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $.Release.Name }}-{{ $role }}
spec:
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels: {{- include "tidemill.selector" (dict "root" $ "role" $role) | nindent 6 }}
  podMetricsEndpoints:
    - {{ merge (dict "port" "http" "scheme" $spec.scheme) ($values.scrape | default dict) | toJson }}
{{- end }}
{{- end }}
{{- end }}
