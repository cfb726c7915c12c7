"""The values and probes with which each setting is reloaded."""
# SPDX-License-Identifier: Apache-2.0
