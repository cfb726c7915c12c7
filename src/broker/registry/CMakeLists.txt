leat_room(registry)
