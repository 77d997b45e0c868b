/** The entry point for `shoal invite` and `shoal join`, which does not load libp2p. */
export { parseTarget } from './client/client-dial.ts'
export { endpointText, redeemInvitation, type Redeemed } from './client/invitation-dial.ts'
export {
  decodeInvitation,
  encodeInvitation,
  meshTagOf,
  type Endpoint,
  type Invitation,
} from './security/invitation-code.ts'
