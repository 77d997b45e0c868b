/** The part of this folder that only `shoal invite` and `shoal join` load. */
export { acceptInvitation } from './client/accept-invitation.ts'
export { invite } from './client/invite.ts'
export { isLoopback, readMeshKeyFile } from '../net/client.ts'
export { replaceSecretFile } from '../net/security/secret-file.ts'
