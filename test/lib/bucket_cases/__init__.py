"""The base classes of the tests of tiered storage and of Iceberg tables."""
# SPDX-License-Identifier: Apache-2.0
