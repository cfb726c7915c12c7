leat_room(transaction)
