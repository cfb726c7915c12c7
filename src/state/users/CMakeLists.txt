leat_room(users)
