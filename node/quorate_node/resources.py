"""The resources that run out."""


def file_systems() -> object:
    raise NotImplementedError


def sessions() -> object:
    raise NotImplementedError
