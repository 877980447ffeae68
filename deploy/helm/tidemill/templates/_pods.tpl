{{/* The fields of a pod that select its node. */}}
{{- define "tidemill.scheduling" -}}
{{- $selector := dict "matchLabels" (include "tidemill.selector" . | fromYaml) }}
{{- /* Not a spread constraint: the scheduler ignores all of those on a node without a zone. */}}
{{- $perNode := dict "weight" 100 "podAffinityTerm" (dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $selector) }}
{{- $affinity := deepCopy (.values.affinity | default dict) }}
{{- if not (hasKey $affinity "podAntiAffinity") }}
{{- $_ := set $affinity "podAntiAffinity" (dict "preferredDuringSchedulingIgnoredDuringExecution" (list $perNode)) }}
{{- end }}
{{- $constraints := deepCopy (.values.topologySpreadConstraints | default list) }}
{{- $zoneSpread := .root.Values.zoneSpread | default "preferred" }}
{{- if and (not $constraints) (ne $zoneSpread "none") }}
{{- $action := ternary "DoNotSchedule" "ScheduleAnyway" (eq $zoneSpread "required") }}
{{- $constraints = list (dict "topologyKey" "topology.kubernetes.io/zone" "maxSkew" 1 "whenUnsatisfiable" $action) }}
{{- end }}
{{- range $constraints }}
{{- $_ := set . "labelSelector" (.labelSelector | default $selector) }}
{{- end -}}
nodeSelector: {{ toJson (.values.nodeSelector | default dict) }}
tolerations: {{ toJson (.values.tolerations | default list) }}
affinity: {{ toJson $affinity }}
topologySpreadConstraints: {{ toJson $constraints }}
{{- with .values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- end }}

{{/* A pod's security context as JSON. OpenShift's default policy rejects ids outside the range of the namespace. */}}
{{- define "tidemill.securityContext" -}}
{{- $context := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") }}
{{- $isOpenShift := .root.Capabilities.APIVersions.Has "security.openshift.io/v1" }}
{{- if kindIs "bool" .root.Values.openShift }}{{ $isOpenShift = .root.Values.openShift }}{{ end }}
{{- if not $isOpenShift }}
{{- $context = merge $context (dict "runAsUser" 1000 "runAsGroup" 1000 "fsGroup" 1000) }}
{{- end }}
{{- range $field, $value := .values.podSecurityContext }}
{{- $_ := set $context $field $value }}
{{- end }}
{{- toJson $context }}
{{- end }}

{{- define "tidemill.serviceAccount" -}}
{{- with .Values.serviceAccount }}{{ .name | default (ternary $.Release.Name "" (eq (toString .create) "true")) }}{{ end }}
{{- end }}
