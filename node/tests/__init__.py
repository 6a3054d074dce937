"""The unit tests of the node program. To run them, in node/: python3 -B -m unittest"""
