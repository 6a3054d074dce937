"""The steps of `quorate adopt`. design/adoption.md explains them."""
