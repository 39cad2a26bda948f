{{- /* What has no safe default: where a cluster stores its sessions, and who may connect. Only the values count, so the result
       is the same in every tool that renders the chart. */}}

{{- /* Takes (list VALUES PATTERN), and returns text if the name of one of the user's variables matches. */}}
{{- define "dunlin.hasVariable" }}
{{- $values := first . }}
{{- range concat ($values.environment | default list) (($values.container).env | default list) }}
{{- if regexMatch (last $) .name }}true{{ end }}
{{- end }}
{{- end }}

{{- /* Takes the values, and returns text if they state where sessions are stored. */}}
{{- define "dunlin.statesSessions" }}
{{- if or (not (has "cluster" .components)) (has "postgresql" .components) ((.configuration).store).sessions }}true{{ end }}
{{- include "dunlin.hasVariable" (list . "^DUNLIN_STORE(_SESSIONS)?$") }}
{{- end }}

{{- /* Takes the values, and returns text if they name a login method, or decide on anonymous clients. */}}
{{- define "dunlin.statesLogins" }}
{{- $access := (.configuration).access | default dict }}
{{- $product := (.configuration).product | default dict }}
{{- if or (has "access" .components) (kindIs "bool" $access.anonymous) $access.anonymous }}true{{ end }}
{{- if or $access.users $access.roles $access.jwt ($access.http).url (get $product "keys") $product.topics }}true{{ end }}
{{- range (.configuration).listeners }}
{{- if or .anonymous (ne ((.tls).client_certificate | default "none") "none") }}true{{ end }}
{{- end }}
{{- $sections := "(ACCESS(_(ANONYMOUS|USERS|ROLES|JWT|HTTP).*)?|PRODUCT(_(KEYS|TOPICS).*)?)" }}
{{- include "dunlin.hasVariable" (list . (printf "^DUNLIN_(%s|LISTENERS(_.*_(ANONYMOUS|CLIENT_CERTIFICATE))?)$" $sections)) }}
{{- end }}

{{- define "dunlin.requireDecisions" }}
{{- $missing := list }}
{{- if not (include "dunlin.statesSessions" .Values) }}{{ $missing = append $missing "where sessions are stored" }}{{ end }}
{{- if not (include "dunlin.statesLogins" .Values) }}{{ $missing = append $missing "who may connect" }}{{ end }}
{{- with $missing }}{{ fail (printf "the values do not state %s.\n%s" (join " and " .) (include "dunlin.recipes" $)) }}{{ end }}
{{- end }}

{{- define "dunlin.recipes" }}
Where sessions are stored. Choose one:

  A cluster on PostgreSQL, which loses nothing when a node fails. It needs the Secret {{ include "dunlin.name" . }}-postgresql with the key url.
    --set 'components={cluster,postgresql}'
  One node with a volume.
    --set-json 'components=[]'
  A cluster without a database, in which failures can lose acknowledged messages.
    --set configuration.store.sessions=disk

To upgrade a release, pass all its values and keep its kind: another kind starts without its sessions.
A release that has never set components is a cluster without a database.

Who may connect. Choose one:

  Users and roles: add access to the components, and put access.yaml into the Secret {{ include "dunlin.name" . }}-access.
  Another login method: set it under configuration.access.
  Logins that these values do not show, such as those of container.envFrom.
    --set configuration.access.anonymous=false
  Everybody, without a login.
    --set configuration.access.anonymous=true
{{- end }}
