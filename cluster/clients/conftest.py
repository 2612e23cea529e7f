from lib.fixtures import cluster, fresh_cluster  # noqa: F401
