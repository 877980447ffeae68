{{- range $role, $spec := include "tidemill.roles" . | fromYaml }}
{{- $values := get $.Values $role }}
{{- if $values.replicas }}
{{- $key := ternary "http.listener" "listeners" (eq $role "broker") }}
{{- $listener := dig "config" $key "" $values }}
{{- if and $listener (not (hasSuffix (printf ":%v" $spec.ports.http) $listener)) }}
{{- fail (printf "%s.config.%s must keep the port %v, which the Service and the probes use" $role $key $spec.ports.http) }}
{{- end }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $.Release.Name }}-{{ $role }}
  labels: {{- include "tidemill.selector" (dict "root" $ "role" $role) | nindent 4 }}
stringData: {{ include "tidemill.files" (dict "root" $ "role" $role "spec" $spec "values" $values) }}
{{- end }}
{{- end }}
