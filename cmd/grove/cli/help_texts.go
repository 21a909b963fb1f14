package cli

// descriptions maps a command path, without "grove", to the text that its help and the reference
// start with. Commands whose text depends on their code set it themselves.
var descriptions = map[string]string{
	"audit disable": "Disable an audit device. Its hash key is deleted, " +
		"so the hashes in its log can no longer be compared with known values.",
	"audit enable": "Enable an audit device on all nodes. It records every request and response, " +
		"with hashes in place of secrets. " +
		"TYPE is file, socket or syslog, and KEY=VALUE are its options, such as file_path or address. " +
		"Requests fail while no enabled device accepts their records.",
	"audit list": "List the audit devices with their paths and types.",
	"audit who": "Find the records of a token in audit files, which may be compressed, or in folders with them, " +
		"and print them in the order of time. " +
		"The server hashes the accessor as its devices do; the token need not be alive. The file - is standard input.",
	"access who": "List the groups, entities, roles and live tokens that can reach an API path or a KV secret, " +
		"with the policy and the group that grant it, and name what a review cannot see. " +
		"The exit code is 2 if the list is cut.",
	"access used": "List the successful requests for an API path or a KV secret by owner and origin. " +
		"A final slash selects all that is below the path. Name the audit files of all nodes, folders with them, " +
		"or - for standard input. The exit code is 2 if a node or some of its records are missing.",
	"access unused": "List the entities, groups, roles, tokens and secret IDs of a namespace of which the audit files " +
		"have no request. Nothing is deleted. If the files have a gap, each is listed as unknown, and the exit code is 2.",
	"operator usage": "Count the distinct clients in the audit files of all nodes. A client is an entity, or else a set " +
		"of policies in a namespace. The exit code is 2 if a node or some of its records are missing.",
	"incident report": "List the secrets that a source and its descendants have read and that nobody has changed since, " +
		"the keys that they have used, their changes, and their ways back in. " +
		"Name an incident or a source, and then the audit files " +
		"of all nodes, folders with them, or - for standard input. The report names the nodes and times that they lack.",
	"policy usage": "Show who has a policy, also through entities and groups. With audit files, folders with them, or - " +
		"for standard input, also show which rules were used, and a narrower policy, which -field=narrower_policy prints " +
		"alone. With -draft, the exit code is 2 if the draft would or might refuse a recorded request, " +
		"or if the files lack a node or have no request of a holder.",

	"auth disable": "Disable a login method. All its tokens are revoked, with their descendants and leases, " +
		"and its users and roles are deleted.",
	"auth enable": "Enable a login method, which exchanges credentials for tokens. TYPE is approle, aws, cert, github, " +
		"jwt, kubernetes, ldap, oidc or userpass, or the name of a registered plugin. " +
		"Its routes then lie below auth/TYPE, or below the path that -path names.",
	"auth list": "List the login methods with their paths, types and accessors.",
	"auth move": "Move a login method to another path. It keeps its users and roles, but all its tokens are revoked. " +
		"Policies are not rewritten.",
	"auth tune": "Change the settings of a login method. Omitted settings are unchanged. " +
		"The path token stands for the tokens that `grove token create` issues.",

	"namespace allow": "Show what the engines of a namespace and of all below it may use beyond the defaults, or add " +
		"and withdraw entries. Only the root namespace may do this. An allowed plugin runs with the rights of the nodes.",
	"namespace create": "Create a namespace below the one that -namespace names, or below the root namespace. " +
		"If it exists, its metadata is replaced. A warning names each policy of an ancestor that grants access in it.",
	"namespace delete": "Delete a namespace that has no children. Its tokens and leases are revoked at once, and its " +
		"secrets, policies and identities are removed. At a terminal, the command asks first.",
	"namespace limits": "Without NAME, show the limits and the usage of the namespace that -namespace names, and of " +
		"its children. With NAME, show or set those of a direct child. The value 0 restores a default.",
	"namespace list": "List the direct children of the namespace that -namespace names, or of the root namespace. " +
		"The exit code is 2 if there are none.",
	"namespace lock": "Lock a descendant or, without PATH, the namespace that -namespace names. All requests and " +
		"tokens in it and below it are refused from then on. The command prints the key that opens the lock. " +
		"At a terminal, it asks first.",
	"namespace lookup": "Show the ID, the full path and the metadata of a direct child, and whether it has a lock.",
	"namespace patch":  "Set or remove keys of the metadata of a direct child. Other keys are unchanged.",
	"namespace unlock": "Unlock a descendant or, without PATH, the namespace that -namespace names. " +
		"A token of an ancestor with sudo on the route needs no key.",

	"plugin register": "Add a plugin to the catalog, or replace its registration. TYPE is auth, database or secret; " +
		"without it, the server asks the binary. The binary must lie in the plugin_directory of the nodes. " +
		"Replacing a registration restarts the processes that run it.",
	"plugin deregister": "Remove one version of a plugin from the catalog. The server refuses while mounts need it " +
		"to revoke their leases, and warns of other mounts that use it.",
	"plugin info": "Show the command, the arguments and the hash of a plugin. The values of its environment stay hidden.",
	"plugin list": "List the types that can be mounted, and the database plugins, with their versions. " +
		"TYPE is auth, database or secret.",
	"plugin reload": "Replace the processes of a plugin, or those of some mounts, on all nodes. " +
		"Storage, leases and tokens stay.",
	"plugin status": "List the registered plugins with the mounts and database connections that use them, " +
		"and whether the node that answers has their binaries.",

	"secrets disable": "Disable a secrets engine. A KV mount loses all its secrets. " +
		"`grove undo` brings back a mount with protected keys or issuers for seven days. After that, " +
		"a transit mount loses its keys, so that nothing decrypts their ciphertexts. " +
		"A PKI or SSH mount loses the keys of its CAs and serves no revocation lists. " +
		"The leases of a lease engine end at once, and their resources are removed in the background.",
	"secrets enable": "Enable a secrets engine. TYPE is, for example, kv-v2 to store secrets, " +
		"or database or webhook to tie resources in other systems to tokens. It can also be a registered plugin. " +
		"Its routes then lie below TYPE, or below the path that -path names.",
	"secrets list": "List the secrets engines and the built-in mounts, with their paths, types and accessors.",
	"secrets move": "Move a secrets engine to another path. It keeps its configuration and its secrets, " +
		"but all its leases are revoked. Policies are not rewritten.",
	"secrets tune": "Change the settings of a secrets engine. Omitted settings are unchanged.",

	"undo": "Without an argument, list the recent destructive requests. With the ID of one, bring back what it has " +
		"ended, and change nothing else. A thing stays away if it has expired, if anything since would have ended it " +
		"too, or if its name is taken. At a terminal, the command shows its plan and asks once. " +
		"It is safe to repeat. It needs an archive, except for a disabled mount with protected keys or issuers and the " +
		"deleted namespace around it, which Grove retains for seven days. " +
		"The exit code is 2 if nothing could return, or if a thing is refused or uncertain.",

	"incident show": "Show the tokens, secret IDs, certificates and leases that descend from a source, also through " +
		"credentials that have ended, and what Grove cannot end. Name an incident, or a source with " + sourceChoice +
		". The command changes nothing.",
	"incident contain": "Make every node refuse all that descends from a source, and new logins from it, until " +
		"`grove incident release`. You choose NAME, and name the source with " + sourceChoice +
		". For an existing incident, the command changes the spared branches.",
	"incident end": "Revoke the tokens, secret IDs, certificates and leases that an incident contains, except for " +
		"its spared branches and those of -spare. This cannot be undone. New logins from the source stay refused until " +
		"`grove incident release`. With a source, the command opens the incident and ends it at once.",
	"incident release": "Let the source of an incident log in again. Its contained credentials work again too, " +
		"unless `grove incident end` has ended them.",
	"incident list": "List the incidents with their states and sources. Those that still refuse logins come first.",

	"migrate": "Show a plan, then copy the policies, token roles, login methods, " +
		"identities and KV secrets of the server at -from. " +
		"The command stores nothing there, deletes no object in Grove, and lists what cannot come along. " +
		"It then compares both servers. The exit code is 2 if an object has failed, " +
		"or a difference is left whose kind is not in -accept. " +
		"A repeated run continues an interrupted one, and copies what only the old server has changed. " +
		"It keeps what was changed or deleted in Grove, and reports the changes of both servers as conflicts.",
	"migrate verify": "Compare every object of the server at -from with Grove, and write nothing. " +
		"The exit code is 2 if an object is missing or differs, unless the kind of the difference is in -accept.",
	"migrate adopt": "For the time in -for, let Grove ask the old server about unknown tokens, " +
		"passwords and secret IDs, and adopt them with the same terms. " +
		"The guide to migration has the policy that the token in -from-token-file needs there.",
	"migrate status": "Show until when tokens are adopted, how many were, " +
		"and when they were last compared with the old server.",
	"migrate stop": "List the clients that depend on the adoption, and end it. On a terminal, " +
		"the command asks before it cuts clients off. " +
		"The adopted tokens stay alive until their deadline, and no longer follow the old server.",

	"kv copy": "Copy a secret, or with -recursive a folder, with all versions and settings in one atomic step. " +
		"TO is the new path, in a mount of the same KV version. If any secret exists there or a right is missing, " +
		"nothing is copied.",
	"kv delete": "Delete the current version of a secret, or the versions in -versions. They can be undeleted. " +
		"On a mount of KV version 1, the secret is erased.",
	"kv destroy": "Erase the values of versions of a secret. " +
		"The history still lists the versions as destroyed.",
	"kv enable-versioning": "Upgrade a KV mount to version 2. Each secret becomes its first version. " +
		"The API paths change, so policies and clients must change too.",
	"kv erase": "Erase a secret, or with -recursive a folder, with all versions and settings in one atomic step. " +
		"Without an archive, there is no undo. " +
		"Without -yes, the command shows the effect and asks first. " +
		"Erasing all secrets of a mount with -yes also needs -expect.",
	"kv get": "Print a secret with the metadata of its version. With -field, print exactly one value, " +
		"and no line break unless the output is a terminal.",
	"kv list": "List the names in a folder. The name of a folder ends with a slash. Without an argument, " +
		"list the top of the mount in -mount.",
	"kv metadata delete": "Erase a secret with all its versions and settings. Without an archive, there is no undo.",
	"kv metadata get": "Show the settings of a secret, and for each version its time, " +
		"its state and the token that wrote it. The command shows no values.",
	"kv metadata patch": "Change settings of a secret that exists. " +
		"Keys of the custom metadata that the command does not name are kept.",
	"kv metadata put": "Change settings of a secret. Omitted settings are unchanged, " +
		"but -custom-metadata replaces all custom metadata.",
	"kv move": "Move a secret, or with -recursive a folder, with all versions and settings in one atomic step. " +
		"TO is the new path, in a mount of the same KV version. If any secret exists there or a right is missing, " +
		"nothing is moved. Policies are not rewritten.",
	"kv patch": "Write a new version that has the values of the current one, with the given changes. " +
		"The secret must exist in a mount of KV version 2.",
	"kv put": "Write a secret. The given values replace all earlier ones, " +
		"and on a mount of KV version 2 they become a new version. " +
		"A value from @FILE or - is stored byte for byte, with its final line break.",
	"kv rollback": "Write the values of an earlier version as a new version. " +
		"The command fails if another write comes between its read and its write.",
	"kv scan": "List the secrets at all depths below a folder, like `grove kv list -recursive`. " +
		"Folders that the token may not list are left out, with a warning.",
	"kv undelete": "Make deleted versions of a secret readable again. Destroyed versions do not come back.",
	"kv wait": "Wait until the current version of a secret is not the one in -after-version, " +
		"and print it like `grove kv get`. " +
		"The command needs only the right to read the secret. It fails if the secret is erased or the token ends.",

	"identity alias add": "Make an account at a login method an alias of an entity, " +
		"so that its logins belong to that entity. " +
		"If the account has an entity already, merge the two instead, which also takes its tokens along.",
	"identity alias create": "Create an entity with one alias, " +
		"for an account that has not logged in since entities were introduced. " +
		"The entity owns the tokens that the account still has from an earlier release, " +
		"so it can be disabled and offboarded.",
	"identity alias list": "List the aliases of an entity with their login methods.",
	"identity alias remove": "Remove an alias. The tokens of its earlier logins stay with the entity, " +
		"and its next login creates a new entity.",
	"identity disable": "Disable an entity. " +
		"Every node then refuses its tokens and its logins. " +
		"The tokens are not revoked, and work again when the entity is enabled.",
	"identity enable":        "Enable a disabled entity, so that its remaining tokens and its logins work again.",
	"identity entity create": "Create an entity. Logins belong to it once it has an alias.",
	"identity entity delete": "Delete an entity with its aliases. " +
		"This neither revokes its tokens nor prevents a new login: for that, use `grove identity offboard -disable`.",
	"identity entity list": "List entities by name, with their aliases and last logins.",
	"identity entity read": "Show the stored fields of an entity.",
	"identity entity update": "Rename an entity, or change its policies or metadata. " +
		"The change applies at once to its tokens.",
	"identity group add": "Add entities, or with -subgroups other groups, to an internal group. " +
		"Their tokens get its policies at once.",
	"identity group create": "Create a group. " +
		"An internal group has the members that you add. " +
		"An external group has those that a login method reports, once `grove identity group link` has connected it.",
	"identity group delete": "Delete a group. The tokens of its members lose its policies at once.",
	"identity group link": "Connect an external group with a group of a login method, " +
		"such as a group of a directory or a team of GitHub. " +
		"Each login then updates its membership.",
	"identity group list": "List groups by name, with their policies and numbers of members.",
	"identity group read": "Show the stored fields of a group.",
	"identity group remove": "Remove entities, or with -subgroups other groups, from an internal group. " +
		"Their tokens lose its policies at once.",
	"identity group unlink": "Disconnect an external group from its login method. The group loses its members.",
	"identity group update": "Rename a group, or change its policies or metadata. " +
		"The change applies at once to the tokens of its members.",
	"identity lookup": "Show the entity that an account at a login method belongs to.",
	"identity merge": "Merge entities into another one, which takes over their aliases, groups and tokens. " +
		"Their policies and metadata are lost. The token needs sudo on identity/entity/merge.",
	"identity offboard": "Revoke all tokens of an entity, from every login method, " +
		"with their descendants and leases, in one step. " +
		"With -disable, the same step prevents new logins. " +
		"Without -yes, the command shows the effect and asks first.",
	"identity prune": "Delete the entities that a login has created, that nobody has changed, " +
		"and that have neither a live token nor a recent login. " +
		"Without -yes, the command shows the effect and asks first.",
	"identity show": "Show an entity with its aliases and groups, and its tokens, " +
		"trees and leases from all login methods.",

	"certificate list": "List the unexpired certificates and issuers of all secrets engines that match all given " +
		"flags. Those that expire first are at the top.",
	"certificate revoke": "Revoke a certificate by the path of its secrets engine and its serial number. " +
		"It enters the revocation list of its issuer on every node. This cannot be undone. " +
		"For a certificate authority, the command says what depends on it, and asks on a terminal.",

	"customer delete":      "Delete a customer that has no keys. To keep its usage, revoke its keys and leave it in place.",
	"customer plan delete": "Delete a plan. Move its customers to another plan first, and change the roles that have it.",
	"customer plan read":   "Show the limits of a plan and the number of its customers. A limit of 0 is none.",
	"customer read":        "Show the plan and the budget of a customer, and its requests in each of the last 24 months.",
	"customer usage": "Show the requests of every customer in one month, with its last plan in that month. " +
		"The figures of a closed month are final.",

	"lease lookup": "Show when a lease was issued, when it ends, and whether it can be renewed.",
	"lease renew": "Extend a lease. The new lifetime counts from now, " +
		"and cannot exceed the maximum of the lease's role or mount.",
	"lease revoke": "Revoke a lease. With -prefix, revoke all leases and tokens that were issued at or below a path. " +
		"They are dead on every node at once, and their resources are removed in the background.",

	"ssh": "Have the public key of your SSH key pair signed by a role, and run ssh with the certificate. " +
		"The arguments after the host go to ssh unchanged, and its exit code is that of this command. " +
		"Put -- before the host if options of ssh precede it.",

	"operator switch affected": "List the stored tokens, roles and other objects for which a switch makes a " +
		"difference, each with that difference.",
	"operator switch disable": "Turn a switch off, so that its rule no longer applies and the cluster behaves as " +
		"earlier releases do.",
	"operator switch enable": "Turn a switch on. Its rule then applies to the existing tokens too, " +
		"so run `grove operator switch affected` first.",
	"operator switch list": "List the switches with their state. A new cluster has all of them on, " +
		"and an upgrade adds new ones in the state off.",

	"operator delegation affected": "List the stored tokens whose policies grant more than an ancestor has, " +
		"each with one right that it loses when ancestors limit their descendants.",
	"operator delegation disable": "Let a child do all that its own policies allow, as earlier releases do. " +
		"Inline rules, addresses and depths still apply.",
	"operator delegation enable": "Let a child do only what its ancestors may. This covers the existing tokens, " +
		"so run `grove operator delegation affected` first. " +
		"If the command fails, nothing has changed, and a repeat continues its work.",
	"operator delegation status": "Show whether a child may do only what its ancestors may. " +
		"That is so in a new cluster, and after an upgrade once an operator enables it.",
	"operator init": "Create a new cluster on the node that the command addresses, " +
		"and print its first root token and its unseal keys, which admit nodes. " +
		"Unless the configuration names another seal, each node also needs them at each start. " +
		"Run it once, against one node, and keep the output: it cannot be shown again.",
	"operator join-token": "Create a token that admits one new node to the cluster. " +
		"Put it into that node's configuration as join_token, or pass it to `grove operator raft join`.",
	"operator key-status": "Show the number of the data key that encrypts new data, and when it was added.",
	"operator rotate": "Add a data key, which encrypts all new data. Earlier keys still open the data that they " +
		"encrypted. The token needs sudo.",
	"print token": "Print the token that the other commands send: that of the environment, or else the stored one. " +
		"No request is sent.",
	"operator members": "List the nodes of the cluster with their addresses and versions, " +
		"and show which of them leads.",
	"operator step-down": "Make the leader hand over to another voter. " +
		"The command ends when that node leads.",
	"operator raft autopilot get-config": "Show the rules by which the leader judges the health of nodes, " +
		"gives them their vote, and removes dead ones.",
	"operator raft autopilot state": "Show the health of all members as the leader sees it, " +
		"and the number of voters that can fail without an outage.",
	"operator raft join": "Make the node that the command addresses join a cluster. " +
		"The argument is the API address of any member. " +
		"The node needs a join token, or the cluster key in its configuration.",
	"operator raft list-peers": "List the members of the cluster, and show which of them vote and which leads.",
	"operator raft promote": "Let a non-voter become a voter. It votes as soon as it has caught up. " +
		"A node with a redundancy zone becomes a spare, which votes when the zones need it.",
	"operator raft demote": "Make a node a non-voter until it is promoted again. It keeps serving requests.",
	"operator raft remove-peer": "Remove a node from the cluster by its ID. " +
		"The removal is refused unless a majority of the remaining voters answers, so remove dead nodes first. " +
		"The node can return only with a new data directory.",
	"operator raft snapshot inspect": "Verify a snapshot file and summarize its content. The command needs no server.",

	"path-help": "Describe the operations on a path of the API, with their permissions, parameters and responses, " +
		"and list the paths below it. " +
		"It needs a token, but no policy. With -format=json or -format=yaml, it prints an OpenAPI document instead.",

	"policy delete": "Delete a policy. The tokens that have it lose its capabilities at once.",
	"policy fmt":    "Rewrite a policy file in the standard layout. The command needs no server.",
	"policy list":   "List the names of all policies.",
	"policy read":   "Print the text of a policy.",
	"policy write": "Create or replace a policy from a file, or from the standard input if the file is -. " +
		"The change applies at once to all tokens that have the policy.",

	"token capabilities": "Show what a token may do on a path. Without a token as the first argument, " +
		"the command asks about the current one.",
	"token create": "Create a token and print it, which is the only time that it is shown. " +
		"By default, it is a child of the current token, has the same policies, and ends with its parent. " +
		"Its inline rules, budgets and other limits follow the table on standard error.",
	"token locks": "List the locks with their filters, reasons and ends.",
	"token unlock": "Remove a lock, so that its tokens work again. A locked token can do this too, " +
		"if its policies allow it.",
	"token lookup": "Show the policies, the metadata, the lifetime and the remaining uses of a token. " +
		"Without an argument, show the current token.",
	"token import": "Import API keys by value or by SHA-256, so that their holders keep them. " +
		"The file is CSV or JSON lines; - is standard input. " +
		"Running the command again continues an interrupted import, " +
		"and does not bring back revoked keys. It needs sudo.",
	"token usage": "Show the allowed and refused requests of a token by day, and its last address. " +
		"The token must track its usage. Without sudo, you see your own token and those below it.",
	"token renew": "Extend the lifetime of a token, or of the current one if there is no argument. " +
		"The new lifetime counts from now, so a short -increment shortens the token.",
	"token rotate": "Give a token a new key and print it, which is the only time that it is shown. " +
		"The previous key works until the overlap ends. " +
		"The token keeps its accessor, lifetime, uses, limits, children and leases; its cubbyhole is emptied.",
	"token report-leak": "Revoke an API key with a prefix by presenting it. The command sends no token of yours, " +
		"and does not tell whether the key was alive. " +
		"Without an argument, it asks for the key.",
	"token revoke": "Revoke a token, or all tokens that match a filter, with their descendants and leases. " +
		"When the command ends, every node refuses them. With -filter and without -yes, " +
		"it shows the effect and asks first.",

	"delete": "Send a DELETE to any path of the API. KEY=VALUE become its query.",
	"list":   "Send a LIST to any path of the API, and print the names below it. KEY=VALUE become its query.",
	"login": "Log in, and store the token for later commands: with the token_helper of ~/.vault, or else in " +
		"~/.vault-token. Without -method, the argument is a token, or the command asks for one. " +
		"The methods take these arguments, and ask for a missing password:\n\n" +
		"  userpass, ldap   username=NAME [password=PASSWORD]\n" +
		"  radius           the same, at a mount of that plugin\n" +
		"  jwt, kubernetes  role=NAME jwt=@FILE\n" +
		"  oidc             [role=NAME] [port=8250]; prints an address to open in a browser\n" +
		"  github           [token=TOKEN]\n" +
		"  aws              [role=NAME] [header_value=SERVER_ID] [region=REGION|auto]\n" +
		"  cert             [name=ENTRY], with -client-cert and -client-key\n\n" +
		"If the browser of an oidc login runs elsewhere, listenaddress, callbackhost, " +
		"callbackport and callbackmethod change the address that it returns to. " +
		"An aws login finds credentials as the tools of AWS do, unless aws_access_key_id, " +
		"aws_secret_access_key and aws_security_token give them. " +
		"For approle, write role_id and secret_id to auth/approle/login.\n\n" +
		"If the login needs an MFA passcode, the command asks for it, unless -mfa=METHOD:PASSCODE gives it. " +
		"With -non-interactive, it prints the mfa_request_id for sys/mfa/validate instead, and stores no token.",
	"man": "Write a manual page for each command into a folder, for packages.",
	"patch": "Send a PATCH to any path of the API, and print the response. KEY=VALUE become its body, " +
		"a JSON merge patch.",
	"read": "Send a GET to any path of the API, and print the response. KEY=VALUE become its query.",
	"status": "Show whether the node is initialized, its version, and the leader of its cluster. " +
		"The command needs no token.",
	"unwrap": "Exchange a wrapping token for the response that it stands for. This works only once. " +
		"Without an argument, the current token is the wrapping token.",
	"version": "Print the release of this program, and the commit that it was built from.",
	"write": "Send a PUT to any path of the API, and print the response. KEY=VALUE become its body. " +
		"A value @FILE stands for the content of a file, and a value - for the standard input, " +
		"which keeps secrets out of the process list.",
}
