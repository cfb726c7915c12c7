leat_room(audit)
