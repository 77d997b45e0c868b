import { randomBytes } from 'node:crypto'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { inspect } from 'node:util'
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest'
import { hasCode, type Logger } from '../../../../src/base/index.ts'
import { rotateKey } from '../../../../src/node/control.ts'
import { createPeer, type Peer } from '../../../../src/node/index.ts'
import { invite } from '../../../../src/node/invitations.ts'
import { dialProtocol } from '../../../../src/net/client/client-dial.ts'
import { INVITATIONS } from '../../../../src/net/config.ts'
import { decodeInvitation, redeemInvitation, type Invitation } from '../../../../src/net/invitations.ts'
import { ephemeralIdentity } from '../../../../src/net/security/identity.ts'
import { ANSWER_BYTES, INVITATION_PROTOCOL } from '../../../../src/net/security/invitation.ts'
import { tempFolder } from '../../../support/temp-folder.ts'
import { waitFor } from '../../../support/wait-for.ts'

let folder: Awaited<ReturnType<typeof tempFolder>>
let peers: Peer[]
let logged: string[]

const record = (fields: object, text: string): void =>
  void logged.push(`${text} ${inspect(fields, { depth: 9 })}`)
const log: Logger = { debug: record, info: record, warn: record, error: record, child: () => log }

beforeEach(async () => {
  folder = await tempFolder('invitations')
  peers = []
  logged = []
})

afterEach(async () => {
  await Promise.all(peers.map(peer => peer.stop()))
  await folder[Symbol.asyncDispose]()
})

async function start(name: string, seed?: Peer): Promise<Peer> {
  const peer = await createPeer({
    dataDirectory: join(folder.path, name),
    name,
    host: name,
    workers: 1,
    tasks: 'threads',
    log,
    ...(seed && { join: seed.addresses(), meshKey: seed.meshKey() }),
  })
  peers.push(peer)
  await peer.ready()
  return peer
}

function placeOf(peer: Peer): { peer: string; keyFile: string; from: string } {
  return { peer: peer.addresses()[0]!, keyFile: join(folder.path, peer.name, 'mesh.key'), from: folder.path }
}

async function invitationOf(peer: Peer): Promise<Invitation> {
  return decodeInvitation((await invite({ ...placeOf(peer), addresses: peer.addresses() })).code)
}

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex')

/** The key, or the reason of the refusal. */
async function outcomeOf(invitation: Invitation, joiner = ephemeralIdentity()): Promise<string> {
  try {
    return hex((await redeemInvitation(invitation, joiner)).meshKey)
  } catch (error) {
    if (hasCode(error, 'INVITATION_REFUSED')) return error.details.reason
    throw error
  }
}

/** Sends the bytes to the invitation endpoint, and returns all that it sends until it closes. */
async function answerTo(peer: Peer, bytes: Uint8Array): Promise<Buffer> {
  const dial = {
    protocol: INVITATION_PROTOCOL,
    identity: ephemeralIdentity(),
    signal: AbortSignal.timeout(30_000),
  }
  return await dialProtocol(peer.addresses()[0]!, dial, async socket => {
    const chunks: Buffer[] = []
    socket.on('error', () => {}).on('data', (chunk: Buffer) => chunks.push(chunk))
    socket.write(bytes)
    await new Promise(resolve => socket.once('close', resolve))
    return Buffer.concat(chunks)
  })
}

test('one of several concurrent joiners gets the key, and only it can redeem again, even after a restart', async () => {
  const first = await start('p1')
  const key = hex(first.meshKey())
  const [invitation, unused] = [await invitationOf(first), await invitationOf(first)]
  const joiners = [ephemeralIdentity(), ephemeralIdentity(), ephemeralIdentity(), ephemeralIdentity()]
  const outcomes = await Promise.all(joiners.map(joiner => outcomeOf(invitation, joiner)))
  expect(outcomes.toSorted()).toEqual([key, 'used', 'used', 'used'])

  await first.stop()
  const again = await start('p1')
  const { endpoints } = await invitationOf(again)
  expect(await outcomeOf({ ...invitation, endpoints })).toBe('used')
  expect(await outcomeOf({ ...invitation, endpoints }, joiners[outcomes.indexOf(key)])).toBe(key)
  expect(await outcomeOf({ ...unused, endpoints })).toBe(key)

  const meta = join(folder.path, 'p1', 'meta')
  const stored = readdirSync(meta).flatMap(name =>
    name.startsWith('log-') ? readFileSync(join(meta, name)) : [],
  )
  const written = Buffer.concat([...stored, Buffer.from(logged.join('\n'))])
  expect(['redeem', 'gave the mesh key'].map(text => written.includes(text))).toEqual([true, true])
  for (const secret of [invitation.secret, again.meshKey()])
    expect([written.includes(Buffer.from(secret)), written.includes(hex(secret))]).toEqual([false, false])
})

test('a used invitation stays used after a leader change, and none is redeemed without a quorum', async () => {
  const first = await start('p1')
  await start('p2', first)
  await start('p3', first)
  await Promise.all(peers.map(peer => peer.ready({ peers: 3 })))
  const { leader } = await first.mesh.status()
  const [inviter, other] = peers.filter(({ id }) => id !== leader)
  const key = hex(first.meshKey())
  const [used, open, last] = await Promise.all([inviter!, inviter!, inviter!].map(invitationOf))
  expect(await outcomeOf(used!)).toBe(key)
  await peers.find(({ id }) => id === leader)!.stop()
  await waitFor('another leader', async () => ((await inviter!.mesh.status()).leader ?? leader) !== leader)
  expect([await outcomeOf(used!), await outcomeOf(open!)]).toEqual(['used', key])
  await other!.stop()
  expect(await outcomeOf(last!)).toBe('unavailable')
})

test('an invitation becomes invalid on key rotation and on expiry', async () => {
  const peer = await start('p1')
  const before = await invitationOf(peer)
  await rotateKey(placeOf(peer))
  expect(await outcomeOf(before)).toBe('unknown')
  expect(await outcomeOf(await invitationOf(peer))).toBe(hex(peer.meshKey()))

  const { validMs } = INVITATIONS
  onTestFinished(() => void Object.assign(INVITATIONS, { validMs }))
  Object.assign(INVITATIONS, { validMs: 1 })
  const [brief, joiner] = [await invitationOf(peer), ephemeralIdentity()]
  await waitFor('the expiry', async () => (await outcomeOf(brief, joiner)) === 'expired')
})

test('wrong secrets get only a status byte, write nothing to the Raft log, and are rate limited', async () => {
  const peer = await start('p1')
  const invitation = await invitationOf(peer)
  expect(await answerTo(peer, randomBytes(16))).toEqual(Buffer.alloc(ANSWER_BYTES).fill(1, 0, 1))
  const wrong = Array.from({ length: INVITATIONS.attemptsMax }, () => ({
    ...invitation,
    secret: randomBytes(16),
  }))
  const outcomes = await Promise.all(wrong.map(each => outcomeOf(each)))
  expect(outcomes.toSorted()).toEqual(['limited', ...wrong.slice(1).map(() => 'unknown')])
  expect(await outcomeOf(invitation)).toBe('limited')
  expect(logged.filter(line => line.startsWith('refused an invitation'))).toHaveLength(
    INVITATIONS.attemptsMax,
  )
  const meta = join(folder.path, 'p1', 'meta')
  for (const name of readdirSync(meta).filter(each => each.startsWith('log-')))
    expect(readFileSync(join(meta, name)).includes('redeem')).toBe(false)
})

test('the invitation endpoint closes the connection after its reply, on excess bytes, and on timeout', async () => {
  const peer = await start('p1')
  const { secret } = await invitationOf(peer)
  expect(await answerTo(peer, Buffer.concat([secret, randomBytes(1)]))).toHaveLength(0)
  expect(await answerTo(peer, secret)).toEqual(Buffer.from([0, ...peer.meshKey()]))

  const { connectionMs } = INVITATIONS
  onTestFinished(() => void Object.assign(INVITATIONS, { connectionMs }))
  Object.assign(INVITATIONS, { connectionMs: 1_000 })
  // On a busy machine the limit may cut the handshake already.
  expect(await answerTo(peer, secret.subarray(1)).catch(() => [])).toHaveLength(0)
})

test("the secret is not sent to a different peer that listens at the invitation's address", async () => {
  const [inviter, stranger] = await Promise.all([start('p1'), start('other')])
  const [invitation, { endpoints }] = await Promise.all([invitationOf(inviter), invitationOf(stranger)])
  await expect(outcomeOf({ ...invitation, endpoints })).rejects.toThrow(
    `(the remote is ${stranger.id}, not ${inviter.id})`,
  )
  const both = [...endpoints, ...invitation.endpoints]
  expect(await outcomeOf({ ...invitation, endpoints: both })).toBe(hex(inviter.meshKey()))
  expect(logged.filter(line => line.startsWith('refused an invitation'))).toEqual([])
})
