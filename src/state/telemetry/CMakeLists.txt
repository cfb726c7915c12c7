leat_room(telemetry)
