leat_room(admin)
