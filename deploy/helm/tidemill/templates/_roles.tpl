{{- define "tidemill.selector" -}}
app.kubernetes.io/name: tidemill
app.kubernetes.io/instance: {{ .root.Release.Name }}
app.kubernetes.io/component: {{ .role }}
{{- end }}

{{/* The DNS suffix of a role's pods. */}}
{{- define "tidemill.domain" -}}
{{ .root.Release.Name }}-{{ .role }}-pods.{{ .root.Release.Namespace }}.svc.{{ .root.Values.clusterDomain }}
{{- end }}

{{/*
The roles as YAML. Each has its ports, the keys of its properties file, and the arguments that differ by pod.
Kubernetes replaces $(POD_NAME) and $(POD_INDEX) in arguments.
*/}}
{{- define "tidemill.roles" -}}
{{- $name := .Release.Name }}
{{- $broker := .Values.broker }}
{{- include "tidemill.checkBroker" . }}
{{- $domains := dict }}
{{- $schemes := dict }}
{{- range list "broker" "registry" "connect" "sql" "console" }}
{{- $_ := set $domains . (include "tidemill.domain" (dict "root" $ "role" .)) }}
{{- $listeners := dig "config" "listeners" "" (get $.Values .) }}
{{- $_ := set $schemes . (ternary "https" "http" (hasPrefix "https:" $listeners)) }}
{{- end }}
{{- $voters := list }}
{{- range until (int $broker.voters) }}
{{- $voters = append $voters (printf "%d@%s-broker-%d.%s:9093" . $name . $domains.broker) }}
{{- end }}
{{- $bootstrap := printf "%s-broker:9092" $name }}
{{- $registry := printf "%s://%s-registry:8081" $schemes.registry $name }}
{{- $connect := printf "%s://%s-connect:8083" $schemes.connect $name }}
broker:
  scheme: http
  ports: {{ include "tidemill.brokerPorts" . }}
  config:
    cluster.id: {{ $broker.clusterId | default (printf "%s/%s" .Release.Namespace $name | sha256sum | trunc 16 | b64enc | trimSuffix "==") | quote }}
    cluster.enable: "true"
    process.roles: broker,controller
    controller.quorum.voters: {{ join "," $voters | quote }}
    controller.listener.names: CONTROLLER
    inter.broker.listener.name: KAFKA
    listener.security.protocol.map: KAFKA:PLAINTEXT,CONTROLLER:PLAINTEXT
    listeners: KAFKA://0.0.0.0:9092,CONTROLLER://0.0.0.0:9093
    http.listener: 0.0.0.0:9404
    offsets.topic.replication.factor: {{ min 3 $broker.voters | quote }}
    log.dirs: /var/lib/tidemill/log
  arguments:
    - -Xnode.id=$(POD_INDEX)
    {{- if not $broker.externalListeners }}
    - -Xadvertised.listeners=KAFKA://$(POD_NAME).{{ $domains.broker }}:9092
    {{- end }}
    {{- if ($broker.rack).podLabel }}
    - -Xbroker.rack=$(POD_RACK)
    {{- end }}
registry:
  scheme: {{ $schemes.registry }}
  ports: { http: 8081 }
  config:
    listeners: http://0.0.0.0:8081
    bootstrap.servers: {{ $bootstrap }}
connect:
  scheme: {{ $schemes.connect }}
  ports: { http: 8083 }
  config:
    listeners: http://0.0.0.0:8083
    bootstrap.servers: {{ $bootstrap }}
    # Without a group, every replica would run every task.
    group.id: connect-cluster
    {{- if .Values.registry.replicas }}
    schema.registry.url: {{ $registry }}
    {{- end }}
  arguments:
    - -Xrest.advertised.host.name=$(POD_NAME).{{ $domains.connect }}
sql:
  scheme: {{ $schemes.sql }}
  ports: { http: 8088, postgres: 8432 }
  config:
    listeners: http://0.0.0.0:8088
    tidemill.postgres.listener: 0.0.0.0:8432
    bootstrap.servers: {{ $bootstrap }}
    ksql.streams.state.dir: /var/lib/tidemill/state
    {{- if .Values.connect.replicas }}
    ksql.connect.url: {{ $connect }}
    {{- end }}
    {{- if .Values.registry.replicas }}
    ksql.schema.registry.url: {{ $registry }}
    {{- end }}
  arguments:
    - -Xksql.advertised.listener={{ $schemes.sql }}://$(POD_NAME).{{ $domains.sql }}:8088
console:
  scheme: {{ $schemes.console }}
  ports: { http: 8080 }
  config:
    listeners: http://0.0.0.0:8080
    bootstrap.servers: {{ $bootstrap }}
    {{- if .Values.connect.replicas }}
    connect.url: {{ $connect }}
    {{- end }}
    {{- if .Values.sql.replicas }}
    sql.url: {{ $schemes.sql }}://{{ $name }}-sql:8088
    {{- end }}
    {{- if .Values.registry.replicas }}
    schema.registry.url: {{ $registry }}
    {{- end }}
{{- end }}

{{/* A properties file. Helm reads every number as a float, which it would print as 6.048e+08. */}}
{{- define "tidemill.properties" -}}
{{- range $key, $value := . }}
{{- if kindIs "map" $value }}{{ fail (printf "the config key %s has nested keys; write the whole key with its dots, and escape them in --set" $key) }}{{ end }}
{{- if kindIs "slice" $value }}{{ $value = join "," $value }}{{ end }}
{{ $key }}={{ if kindIs "string" $value }}{{ $value | replace "\\" "\\\\" | replace "\n" "\\n" }}{{ else }}{{ toJson $value }}{{ end }}
{{- end }}
{{- end }}

{{/* The name of a pod's properties file. Kubernetes cannot select an argument by index, so such values need a file per pod. */}}
{{- define "tidemill.fileName" -}}
tidemill{{ if or .values.externalListeners (.values.rack).names }}-{{ .index }}{{ end }}.properties
{{- end }}

{{/*
The properties files of a role as JSON, by name. The brokers always get both the shared file and one per pod: during a
rollout that switches between the two, a pod of the previous revision may restart.
*/}}
{{- define "tidemill.files" -}}
{{- $config := mergeOverwrite (deepCopy .spec.config) (.values.config | default dict) }}
{{- $files := dict "tidemill.properties" (include "tidemill.properties" $config | trim) }}
{{- if eq .role "broker" }}
{{- range $index := until (int .values.replicas) }}
{{- $own := include "tidemill.brokerPodConfig" (dict "root" $.root "config" $config "index" $index) | fromJson }}
{{- $_ := set $files (printf "tidemill-%d.properties" $index) (include "tidemill.properties" (mergeOverwrite (deepCopy $config) $own) | trim) }}
{{- end }}
{{- end }}
{{- toJson $files }}
{{- end }}

{{/* The checksum of the files that the pods of a role read. A change restarts them. */}}
{{- define "tidemill.checksum" -}}
{{- $files := include "tidemill.files" . | fromJson }}
{{- $read := list }}
{{- range $index := until (int .values.replicas) }}
{{- $read = append $read (get $files (include "tidemill.fileName" (dict "values" $.values "index" $index))) }}
{{- end }}
{{- uniq $read | toJson | sha256sum }}
{{- end }}
