# The access rules that match a filter.

api DescribeAcls key=29 versions=1-3 flexible=2

request
  resource_type_filter  int8
  resource_name_filter  string  null
  pattern_type_filter   int8  default=3
  principal_filter      string  null
  host_filter           string  null
  operation             int8
  permission_type       int8
  # Leat's own: the name of a user, whom the tagged fields of the response are to describe.
  explained_user        string  null  is=none  tag=10000

response
  throttle_time_ms     int32
  error_code           int16
  error_message        string  null
  resources            []resource
    resource_type      int8
    resource_name      string  is=none
    pattern_type       int8  default=3
    acls               []acl
      principal        string
      host             string
      operation        int8
      permission_type  int8
  # Leat's own, with explained_user: what gives that user access without an ACL.
  is_super             bool  tag=10000
  allows_without       bool  tag=10001
  # The account's NATS clients are exempt from ACLs (broker/authorizer_accounts.h).
  is_open              bool  tag=10002
