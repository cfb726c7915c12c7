# Deletes empty groups.

api DeleteGroups key=42 versions=0-3 flexible=2

request
  groups_names  []string

response
  throttle_time_ms  int32
  results           []result  echo=groups_names
    group_id        string  echo
    error_code      int16
    error_message   string  3+  null
