package kvstore

type FrozenSecrets = frozenSecrets
