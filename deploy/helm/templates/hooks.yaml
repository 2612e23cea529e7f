{{- $pods := concat (list "--token-file" "/secrets/admin-token") (include "triolet.pods" . | splitList " ") }}
{{- $check := list "triolet" "rollout" "check" }}
# A disruption budget guards evictions only, so this refuses an upgrade that would cost the quorum.
{{ include "triolet.hook" (dict "root" . "name" "check" "hook" "pre-upgrade" "command"
    (concat $check (.Values.upgrade.allowDegraded | ternary (list "--allow-degraded") list) $pods)) }}
---
# A rollback is how a failed upgrade is repaired, so it is refused only if it has too few replicas.
{{ include "triolet.hook" (dict "root" . "name" "check-rollback" "hook" "pre-rollback" "command"
    (concat $check (list "--allow-degraded") $pods)) }}
---
{{ include "triolet.hook" (dict "root" . "name" "finish" "hook" "post-upgrade,post-rollback" "command"
    (concat (list "triolet" "rollout" "finish") $pods)) }}
