# A node under Kafka's controllers, which a recorded metadata log stands for here.
if(NOT TARGET leatd)
  return()
endif()
include(${CMAKE_SOURCE_DIR}/test/lib/talk.cmake)

leat_talk(NAME talk_cluster SCRIPT member.py LABEL talk TIMEOUT 180)
leat_talk(NAME talk_cluster_metadata SCRIPT metadata.py LABEL talk TIMEOUT 180)
leat_talk(NAME talk_cluster_start SCRIPT start.py LABEL talk TIMEOUT 180)
leat_talk(NAME talk_cluster_copies SCRIPT copies.py LABEL talk TIMEOUT 180)
leat_talk(NAME talk_cluster_leads SCRIPT leads.py LABEL talk TIMEOUT 180)
leat_talk(NAME talk_cluster_full SCRIPT full.py LABEL talk TIMEOUT 180)
leat_talk(NAME talk_cluster_coordinates SCRIPT coordinates.py LABEL talk TIMEOUT 180)
leat_talk(NAME talk_cluster_views SCRIPT views.py LABEL talk TIMEOUT 180)
leat_talk(NAME talk_cluster_queries SCRIPT queries.py LABEL talk TIMEOUT 180)
leat_talk(NAME talk_cluster_masks SCRIPT masks.py LABEL talk TIMEOUT 180)
leat_talk(NAME talk_cluster_shares SCRIPT shares.py LABEL talk TIMEOUT 180)
leat_talk(NAME talk_cluster_failover SCRIPT failover.py LABEL talk TIMEOUT 300)
leat_talk(NAME talk_cluster_cores SCRIPT cores.py LABEL talk TIMEOUT 180)
leat_talk(NAME talk_cluster_elections SCRIPT elections.py LABEL talk TIMEOUT 180)
leat_talk(NAME talk_cluster_address SCRIPT address.py LABEL talk TIMEOUT 300)
leat_talk(NAME talk_cluster_tenants SCRIPT tenants.py LABEL talk TIMEOUT 300)
leat_talk(NAME talk_cluster_meta_api SCRIPT meta_api.py LABEL talk TIMEOUT 300)
leat_talk(NAME talk_cluster_meta_faults SCRIPT meta_faults.py LABEL talk TIMEOUT 300)
if(TARGET leat)
  leat_talk(NAME talk_cluster_joins SCRIPT joins.py LABEL talk TIMEOUT 180
            ENV "LEAT=$<TARGET_FILE:leat>")
  leat_talk(NAME talk_cluster_replication SCRIPT replication.py LABEL talk TIMEOUT 180
            ENV "LEAT=$<TARGET_FILE:leat>")
  leat_talk(NAME talk_cluster_repair SCRIPT repair.py LABEL talk TIMEOUT 300
            ENV "LEAT=$<TARGET_FILE:leat>")
  leat_talk(NAME talk_cluster_moves SCRIPT moves.py LABEL talk TIMEOUT 180
            ENV "LEAT=$<TARGET_FILE:leat>")
endif()
