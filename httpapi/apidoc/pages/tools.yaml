title: Tools
summary: Hashes and random bytes.
intro: |
  These routes need no mount, and store nothing. The [transit engine](engine-transit.md) has them, too.
parameters:
  algorithm: (default sha2-256; example sha2-256) One of `sha1`, `sha2-224`, `sha2-256`, `sha2-384`,
    `sha2-512`, `sha3-224`, `sha3-256`, `sha3-384` and `sha3-512`.
  source: (example platform) One of `platform`, `seal` and `all`, which all use the operating system.
    A number counts as `bytes`.
  bytes: (default 32; example 16) The number of bytes, up to 131,072.
routes:
  - route: POST sys/tools/hash
    summary: Hashes data.
    parameters:
      input: (required) The data in base64.
      format: (default hex) The encoding of the result, `hex` or `base64`.
    data:
      sum: (string) The hash.
    example: {input: aGVsbG8=}

  - route: POST sys/tools/hash/{algorithm}
    like: POST sys/tools/hash
    summary: Hashes data with the algorithm that the path names.

  - route: POST sys/tools/random
    summary: Returns random bytes.
    parameters:
      format: (default base64) The encoding of the result, `hex` or `base64`.
    data:
      random_bytes: (string) The bytes.
    example: {format: hex}

  - route: POST sys/tools/random/{source}
    like: POST sys/tools/random
    summary: Returns random bytes, with their source or their number in the path.

  - route: POST sys/tools/random/{source}/{bytes}
    like: POST sys/tools/random
    summary: Returns random bytes, with their source and their number in the path.
