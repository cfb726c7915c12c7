# Which requests and versions a broker answers; the response header stays version 0 for ever.

api ApiVersions key=18 versions=0-5 flexible=3 response_header=0

request
  client_software_name     string  3+
  client_software_version  string  3+
  cluster_id               string  5+  null
  node_id                  int32  5+  default=-1

response
  error_code                int16
  api_keys                  []api_version
    api_key                 int16
    min_version             int16
    max_version             int16
  throttle_time_ms          int32  1+
  supported_features        []supported_feature  3+  tag=0
    name                    string  is=none
    min_version             int16
    max_version             int16
  finalized_features_epoch  int64  3+  tag=1 default=-1
  finalized_features        []finalized_feature  3+  tag=2
    name                    string  is=none
    max_version_level       int16
    min_version_level       int16
  zk_migration_ready        bool  3+  tag=3
