# Which users have SCRAM credentials.

api DescribeUserScramCredentials key=50 versions=0 flexible=0

request
  users   []user  null
    name  string  is=none
  # Leat's own: the response is to have `configured`.
  wants_configured  bool  tag=10000

response
  throttle_time_ms    int32
  error_code          int16
  error_message       string  null
  results             []result
    user              string
    error_code        int16
    error_message     string  null
    credential_infos  []credential
      mechanism       int8
      iterations      int32
      # Leat's own, with wants_configured: the user's other credential was set later, on its own.
      is_older        bool  tag=10000
    # Leat's own, with wants_configured: that of the first credential. Every SCRAM login gets it too.
    salt              bytes   tag=10000
  # Leat's own: the users of the client's account in this node's configuration. A name may repeat.
  configured          []configured  tag=10000
    name              string  is=none
    is_nkey           bool
