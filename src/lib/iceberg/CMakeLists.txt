leat_room(iceberg)
