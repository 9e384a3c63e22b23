{{- if include "tidemark.external" . }}
{{- $name := include "tidemark.name" . }}
{{- $external := .Values.external }}
{{- /* Index -1 is the bootstrap service. Kafka clients then connect to each broker through its own. */}}
{{- range $index := untilStep -1 (int .Values.replicas) 1 }}
{{- $bootstrap := lt $index 0 }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-{{ ternary "external" (printf "ext-%d" $index) $bootstrap }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "tidemark.labels" $ | nindent 4 }}
    app.kubernetes.io/component: external
  {{- with ternary $external.bootstrapAnnotations $external.annotations $bootstrap }}
  annotations:
    {{- range $key, $value := . }}
    {{ quote $key }}: {{ include "tidemark.scalar" $value | replace "$(POD_INDEX)" (toString $index) | replace "$(POD_NAME)" (printf "%s-%d" $name $index) | quote }}
    {{- end }}
  {{- end }}
spec:
  type: {{ $external.type }}
  externalTrafficPolicy: {{ $external.trafficPolicy | default "Cluster" }}
  {{- if $external.sourceRanges }}
  loadBalancerSourceRanges: {{ toJson $external.sourceRanges }}
  {{- end }}
  selector: {{- include "tidemark.selector" $ | nindent 4 }}
  {{- if not $bootstrap }}
    statefulset.kubernetes.io/pod-name: {{ $name }}-{{ $index }}
  # A broker can lead partitions before its pod is ready, and while it terminates.
  publishNotReadyAddresses: true
  {{- end }}
  ports:
    - name: external
      port: {{ $external.port | default 9095 | int }}
      targetPort: external
      {{- if $external.firstNodePort }}
      nodePort: {{ add $external.firstNodePort 1 $index }}
      {{- end }}
{{- end }}
{{- end }}
