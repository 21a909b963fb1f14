title: Notary
routes:
  - route: POST rotate
    summary: Creates a key, which replaces the previous one.
    parameters:
      period: The age at which the leader replaces the key. By default, it never does.
    example: {period: 24h}

  - route: POST sign
    summary: Signs a text, and creates the key if there is none.
    parameters:
      text: The text to sign.
    data:
      signature: (string) The signature, in hexadecimal.
    example: {text: hello}

  - route: GET public-key
    summary: Returns the public key.
    data:
      public_key: (string) The Ed25519 key, in hexadecimal.

  - route: POST verify/{signature}
    summary: Checks a signature.
    parameters:
      signature: (example <signature>) The signature, in hexadecimal.
      body: The text in base64. With the type `application/octet-stream`, the body is the text itself.
    data:
      valid: (boolean) Whether the current key has signed the text.
    example: {body: aGVsbG8=}

  - route: POST revoke
    summary: Deletes the key, so that no signature is valid any longer.
