"""MQTT clients, and the base classes of their tests."""
# SPDX-License-Identifier: Apache-2.0
