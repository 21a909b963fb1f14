package customer

const MaxJoiningTokens = maxJoiningTokens
