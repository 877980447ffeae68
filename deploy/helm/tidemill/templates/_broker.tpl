{{/* The ports that every broker has, as JSON. */}}
{{- define "tidemill.brokerPorts" -}}
{"kafka": 9092, "controller": 9093, "http": 9404}
{{- end }}

{{/* The keys of the broker with .index as JSON: its rack, and the listeners of .config followed by the external ones. */}}
{{- define "tidemill.brokerPodConfig" -}}
{{- $broker := .root.Values.broker }}
{{- $domain := include "tidemill.domain" (dict "root" .root "role" "broker") }}
{{- $advertised := printf "KAFKA://%s-broker-%d.%s:9092" .root.Release.Name .index $domain }}
{{- $listeners := join "," .config.listeners }}
{{- $protocols := join "," (get .config "listener.security.protocol.map") }}
{{- range $name, $listener := $broker.externalListeners }}
{{- $advertised = printf "%s,%s://%s" $advertised (upper $name) (index $listener.addresses $.index) }}
{{- $listeners = printf "%s,%s://0.0.0.0:%d" $listeners (upper $name) (int $listener.port) }}
{{- $protocols = printf "%s,%s:%s" $protocols (upper $name) $listener.protocol }}
{{- end }}
{{- $own := dict "advertised.listeners" $advertised "listeners" $listeners "listener.security.protocol.map" $protocols }}
{{- with ($broker.rack).names }}
{{- $_ := set $own "broker.rack" (index . $.index) }}
{{- end }}
{{- toJson $own }}
{{- end }}

{{/* Rejects the broker values that values.schema.json accepts one by one, but that do not fit together. */}}
{{- define "tidemill.checkBroker" -}}
{{- $broker := .Values.broker }}
{{- $replicas := int $broker.replicas }}
{{- if gt (int $broker.voters) $replicas }}{{ fail "broker.voters must not exceed broker.replicas" }}{{ end }}

{{- $rack := $broker.rack | default dict }}
{{- if gt (len (compact (list $rack.names $rack.podLabel (get ($broker.config | default dict) "broker.rack")))) 1 }}
{{- fail "set only one of broker.rack.names, broker.rack.podLabel and the key broker.rack in broker.config" }}
{{- end }}
{{- if and $rack.names (lt (len $rack.names) $replicas) }}
{{- fail (printf "broker.rack.names needs one name for each of the %d brokers, but has %d" $replicas (len $rack.names)) }}
{{- end }}
{{- $version := .Capabilities.KubeVersion.Version }}
{{- if and (hasPrefix "topology.kubernetes.io/" ($rack.podLabel | default "")) (semverCompare "<1.35.0-0" $version) }}
{{- fail (printf "broker.rack.podLabel: pods get %s since Kubernetes 1.35, and this is %s; use broker.rack.names" $rack.podLabel $version) }}
{{- end }}

{{- $ports := include "tidemill.brokerPorts" . | fromJson }}
{{- $addresses := list }}
{{- $nodePorts := list }}
{{- range $name, $listener := $broker.externalListeners }}
{{- $path := printf "broker.externalListeners.%s" $name }}
{{- if hasKey $ports $name }}{{ fail (printf "%s: the chart uses this name; choose another" $path) }}{{ end }}
{{- range $other, $port := $ports }}
{{- if eq (int $port) (int $listener.port) }}{{ fail (printf "%s.port: the listener %s already has the port %d" $path $other (int $port)) }}{{ end }}
{{- end }}
{{- $_ := set $ports $name $listener.port }}
{{- if lt (len $listener.addresses) $replicas }}
{{- fail (printf "%s.addresses needs one address for each of the %d brokers, but has %d" $path $replicas (len $listener.addresses)) }}
{{- end }}
{{- if and $listener.loadBalancerSourceRanges (ne $listener.type "LoadBalancer") }}
{{- fail (printf "%s.loadBalancerSourceRanges needs the type LoadBalancer" $path) }}
{{- end }}
{{- range $listener.addresses }}
{{- $port := splitList ":" . | last | atoi }}
{{- if or (lt $port 1) (gt $port 65535) }}{{ fail (printf "%s.addresses: the port of %s must be between 1 and 65535" $path .) }}{{ end }}
{{- if has . $addresses }}{{ fail (printf "%s.addresses: %s occurs twice; every broker and listener needs its own address" $path .) }}{{ end }}
{{- $addresses = append $addresses . }}
{{- if eq $listener.type "NodePort" }}
{{- if has $port $nodePorts }}{{ fail (printf "%s.addresses: the node port %d occurs twice; every broker and listener needs its own" $path $port) }}{{ end }}
{{- $nodePorts = append $nodePorts $port }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
