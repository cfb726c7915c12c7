leat_room(bucket)
