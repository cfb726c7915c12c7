# Removes the registration of a controller that is no longer a voter (KIP-1312).

api UnregisterController key=94 versions=0 flexible=0

request
  controller_id  int32

response
  throttle_time_ms  int32
  error_code        int16
  error_message     string  null
