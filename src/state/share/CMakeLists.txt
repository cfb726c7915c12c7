leat_room(share)
