{{- range $role := list "broker" "registry" "connect" "sql" "console" }}
{{- if gt (int (get $.Values $role).replicas) 1 }}
{{- $selector := include "tidemill.selector" (dict "root" $ "role" $role) }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $.Release.Name }}-{{ $role }}
  labels: {{- $selector | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- $selector | nindent 6 }}
{{- end }}
{{- end }}
