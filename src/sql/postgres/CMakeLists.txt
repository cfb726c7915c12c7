leat_room(postgres)
