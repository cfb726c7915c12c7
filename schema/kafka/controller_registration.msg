# Stores a controller's addresses and the levels that it supports (KIP-919).

api ControllerRegistration key=70 versions=0 flexible=0 advertise=none

request
  controller_id            int32
  incarnation_id           uuid
  zk_migration_ready       bool
  listeners                []listener
    name                   string  is=none
    host                   string
    port                   uint16
    security_protocol      int16
  features                 []feature
    name                   string  is=none
    min_supported_version  int16
    max_supported_version  int16

response
  throttle_time_ms  int32
  error_code        int16
  error_message     string  null
