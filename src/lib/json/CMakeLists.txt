leat_room(json)
