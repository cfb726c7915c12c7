leat_room(interest)
