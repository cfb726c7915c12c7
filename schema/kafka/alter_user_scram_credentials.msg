# Sets and deletes SCRAM credentials.

api AlterUserScramCredentials key=51 versions=0 flexible=0

request
  deletions          []deletion
    name             string  is=none
    mechanism        int8
  upsertions         []upsertion
    name             string  is=none
    mechanism        int8
    iterations       int32
    salt             bytes
    salted_password  bytes
  # Leat's own: both mechanisms of one user change in one step, and a deletion removes its rights.
  is_whole           bool    tag=10000

response
  throttle_time_ms  int32
  results           []result
    user            string
    error_code      int16
    error_message   string  null
  # Leat's own: the request's is_whole was understood, and what became of a deleted user's rights.
  is_whole          bool    tag=10000
  summary           string  tag=10001 is=none
