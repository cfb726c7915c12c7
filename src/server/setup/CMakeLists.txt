leat_room(server)
