import { hasCode, ShoalError } from '../../base/errors.ts'
import { sleep, systemClock } from '../../base/index.ts'
import type { DrainProgress } from '../../node/control.ts'
import { attached } from '../attached.ts'
import { withAdvice } from '../files/advice.ts'
import { numberFrom, type Settings } from '../settings.ts'
import { isTerminal, note, print, printJson } from '../terminal/terminal.ts'
import { counted, humanBytes } from '../../base/units.ts'

export interface DrainOptions {
  cancel?: boolean
  degraded?: boolean
  forGood?: boolean
  /** Milliseconds. */
  notice?: number
}

const POLL_MS = 500
/** Time for a replacement peer that was just started to join. */
const JOIN_WAIT_MS = 15_000

/** `shoal drain`: waits until the peer has left, except with `--no-wait`. @throws DRAIN_REFUSED, CONFIG_INVALID */
export async function drain(
  peer: string,
  { notice, ...options }: DrainOptions,
  settings: Settings,
): Promise<void> {
  await attached(settings, async (mesh, signal) => {
    const request = (): Promise<DrainProgress> =>
      mesh.drain(peer, { ...options, ...(notice !== undefined && { noticeMs: notice }), signal })
    const begun = await withAdvice(
      settings.wait ? awaitingReplacement(request, signal) : request(),
      retryAdvice(`shoal drain ${peer}${options.cancel === true ? ' --cancel' : ''}`),
    )
    const say = (text: string, progress: DrainProgress): void => {
      if (settings.json) printJson(progress)
      else print(text)
    }
    if (options.cancel === true) {
      const { members } = await mesh.status({ signal })
      const isTemporary = members.some(({ peerId, temporary }) => peerId === begun.peerId && temporary)
      const future = isTemporary ? 'gets tasks again, unless it has had SIGTERM' : 'takes its share again'
      say(`${begun.name} stays and ${future}`, begun)
      return
    }
    if (begun.state === 'left') {
      say(
        `${begun.name} is out of the mesh${begun.blocks > 0 ? '; its partitions are being re-replicated' : ''}`,
        begun,
      )
      return
    }
    if (!settings.wait) {
      say(`${begun.name} is draining: ${describe(begun)}`, begun)
      return
    }
    let shown = ''
    for (;;) {
      const progress = await mesh.drainStatus(begun.peerId, { signal }).catch((error: unknown) => {
        // The peer that we were attached to is the one that left, and no other one is known.
        if (hasCode(error, 'CONNECTION_LOST') || hasCode(error, 'UNREACHABLE')) return undefined
        throw error
      })
      if (progress === undefined) {
        print(`${begun.name} is gone, and with it this connection; \`shoal status\` shows whether it left`)
        return
      }
      if (progress.state === 'left') {
        say(`${progress.name} has left: everything it held is elsewhere`, progress)
        return
      }
      if (progress.state === 'down') {
        // It died while draining, so other holders must re-replicate its blocks.
        await mesh.forget(progress.peerId, { signal })
        continue
      }
      if (!progress.draining) {
        throw new ShoalError(
          'CANCELLED',
          { what: `the drain of ${progress.name}` },
          `the drain of ${progress.name} was cancelled; it stays`,
        )
      }
      const text = `${progress.name}: ${describe(progress)}`
      // A log gets a line only when the reasons change, and not for each block.
      const news = isTerminal() ? text : [progress.name, ...delaysOf(progress)].join()
      if (news !== shown && !settings.json) note(text)
      shown = news
      await sleep(POLL_MS, { signal })
    }
  })
}

/**
 * Retries a drain that is refused because too few peers remain: `systemctl start` returns before the new peer is a
 * member.
 */
async function awaitingReplacement(
  request: () => Promise<DrainProgress>,
  signal: AbortSignal,
): Promise<DrainProgress> {
  const endMs = systemClock.nowMs() + JOIN_WAIT_MS
  for (let isFirst = true; ; isFirst = false) {
    try {
      return await request()
    } catch (error) {
      const needsPeers = hasCode(error, 'DRAIN_REFUSED') && error.details.takers !== undefined
      if (!needsPeers || systemClock.nowMs() >= endMs) throw error
    }
    if (isFirst)
      note(`too few peers would be left: waiting ${JOIN_WAIT_MS / 1_000} s for a new one to join …`)
    await sleep(POLL_MS, { signal })
  }
}

/** `shoal forget`. @throws DRAIN_REFUSED if the peer is alive, or holds the last replica of a block */
export async function forget(peer: string, settings: Settings): Promise<void> {
  await attached(settings, async (mesh, signal) => {
    await withAdvice(mesh.forget(peer, { signal }), retryAdvice(`shoal forget ${peer}`))
    if (settings.json) printJson({ forgotten: peer })
    else print(`${peer} is out of the mesh, and others take over its share. A new machine may have its name.`)
  })
}

/** `shoal weigh`. */
export async function weigh(peer: string, text: string, settings: Settings): Promise<void> {
  const weight = numberFrom('weight', 0, 1_000)(text)
  await attached(settings, async (mesh, signal) => {
    await withAdvice(mesh.weigh(peer, weight, { signal }), retryAdvice(`shoal weigh ${peer} ${text}`))
    if (settings.json) printJson({ peer, weight })
    else print(`${peer} now has storage weight ${weight}`)
  })
}

/** The hint for an idempotent request whose outcome is still unknown after all retries. */
function retryAdvice(command: string): Parameters<typeof withAdvice>[1] {
  const advice = `no leader confirmed it; it is safe to run \`${command}\` again`
  return { UNKNOWN_OUTCOME: advice, TIMEOUT: advice }
}

function describe(progress: DrainProgress): string {
  const { slots, blocks, bytes, unsafe } = progress
  const data = `still on it are ${counted(blocks, 'block')} (${humanBytes(bytes)}), ${unsafe} of which are not yet safe elsewhere, and ${counted(slots, 'slot')}`
  return [slots + blocks === 0 ? 'it holds no data' : data, ...delaysOf(progress)].join('; ')
}

/** What the drain waits for, other than copies. */
function delaysOf({ slots, blocks, votes, jobs, fullPeers }: DrainProgress): string[] {
  const parts: string[] = []
  if (votes) parts.push('another peer must still replace it as a voter')
  if (jobs > 0) parts.push(`it waits for ${counted(jobs, 'running job')} until its notice is over`)
  if (slots + blocks > 0)
    parts.push(...fullPeers.map(name => `${name} refuses copies, because its disk is full`))
  return parts
}
