"""Users without rights beside each server with ACLs (test/intruders/README.md)."""
# SPDX-License-Identifier: Apache-2.0
