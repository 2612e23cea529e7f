"""A long run with every feature on, against a model: `cluster/test endurance`."""
