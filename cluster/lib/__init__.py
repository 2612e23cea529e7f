"""What the tests and scripts of `cluster` share. `.pytest.ini` and the links named `lib` make it importable."""
