leat_room(plan)
