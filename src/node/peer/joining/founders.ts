import { z } from 'zod'
import { hasCode, invalidOption, message, silentLogger, toWire, type Logger } from '../../../base/index.ts'
import { asMultiaddr, ClientTransport, isAddress } from '../../../net/client.ts'
import type { PeerTransport } from '../../../net/index.ts'
import type { PeerOptions } from '../../peer-options.ts'
import { joinBackoff } from './dial-seeds.ts'
import {
  decideFounding,
  type Answers,
  type FounderAnswer,
  type FoundingDecision,
} from './founders.machine.ts'

const FOUNDERS_MAX = 16

/** Only a peer that has no mesh is asked. */
const listFounders = message({
  name: 'node.founders',
  from: 'everyone',
  request: z.object({}),
  reply: z.object({ founders: z.array(z.string().max(1_024)).max(FOUNDERS_MAX) }),
})

interface FoundingParts {
  transport: PeerTransport
  /** From `foundersOf`. */
  founders: string[]
  secret: Uint8Array
  log: Logger
  signal: AbortSignal | undefined
}

/** As sorted multiaddrs. @throws CONFIG_INVALID */
export function foundersOf({ founders = [], join = [] }: PeerOptions): string[] {
  const invalid = founders.find(address => !isAddress(address))
  if (invalid !== undefined)
    throw invalidOption('founders', `${JSON.stringify(invalid)} is not a host and port, such as shoal-0:4001`)
  if (founders.length > FOUNDERS_MAX)
    throw invalidOption('founders', `list at most ${FOUNDERS_MAX}; three suffice, and other peers join them`)
  if (founders.length > 0 && join.length > 0)
    throw invalidOption('founders', 'a peer joins through its founders, so leave out the option join')
  return [...new Set(founders.map(asMultiaddr))].sort()
}

export function serveFounders(transport: PeerTransport, founders: string[]): void {
  transport.handle(listFounders, () => ({ founders }))
}

/** Asks the founders until one has a mesh, or this peer is to found it. */
export async function awaitFounders(
  parts: FoundingParts,
): Promise<Extract<FoundingDecision, { action: 'found' | 'join' }>> {
  const { founders, log, signal } = parts
  const backoff = joinBackoff()
  let earlier: Answers | undefined
  for (;;) {
    const answers = await Promise.all(
      founders.map(async address => [address, await ask(address, parts)] as const),
    )
    signal?.throwIfAborted()
    const decision = decideFounding(new Map(answers), earlier)
    earlier = new Map(answers)
    if (decision.action === 'found' || decision.action === 'join') return decision
    if (decision.action === 'confirm') backoff.reset()
    else log.warn({ reason: decision.reason }, 'waiting for the founders')
    await backoff.wait({ signal })
  }
}

/** It dials as a client, which unlike a peer can reach this process itself. */
async function ask(address: string, { transport, secret, signal }: FoundingParts): Promise<FounderAnswer> {
  await using client = new ClientTransport({ secret, name: 'a starting peer', logger: silentLogger })
  try {
    const peer = await client.dialAddress(address, { signal })
    if (client.meshId !== undefined) return { state: 'member' }
    const { head } = await client.call(peer, listFounders, {}, { signal })
    return { state: 'waiting', peerId: peer, isSelf: peer === transport.self, founders: head.founders }
  } catch (error) {
    // Different keys are no reason to exit, because the wrong one may be the other peer's.
    if (hasCode(error, 'CONFIG_INVALID')) throw error
    return { state: 'silent', reason: `${address} does not answer: ${toWire(error).message}` }
  }
}
