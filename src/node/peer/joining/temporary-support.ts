import { adaptiveClock, ShoalError, sleep, type AbortOptions } from '../../../base/index.ts'
import { REPORT, VERSION_GATE, VERSION_MONITOR } from '../../config.ts'
import { TEMPORARY_SINCE } from '../../log/mesh-version.machine.ts'
import type { VersionStatus } from '../../messages/log-messages.ts'

/** A leader's answer tells of its last check of the peers. Within this time, it has finished a new one. */
const NEXT_CHECK_MS = 2 * VERSION_MONITOR.everyMs + REPORT.peerTimeoutMs
/** A silent peer keeps the version from rising until it has been found dead, and its grace period is over. */
const SILENT_MAX_MS = VERSION_GATE.waitMs + VERSION_MONITOR.downGraceMs

/**
 * Waits until the mesh knows temporary peers. An older leader would admit one as permanent, and give it a vote. In a
 * new or just upgraded mesh the leader is about to raise the version, so the first answer is not final.
 * @param ask asks the leader for the version; its errors are passed on
 * @returns the refusal, if the version does not rise
 */
export async function awaitTemporarySupport(
  ask: () => Promise<VersionStatus>,
  { signal }: AbortOptions,
): Promise<ShoalError | undefined> {
  const clock = adaptiveClock()
  const startMs = clock.nowMs()
  let undecidedMs = startMs
  for (;;) {
    const status = await ask()
    if (status.version >= TEMPORARY_SINCE) return undefined
    const nowMs = clock.nowMs()
    if (status.outdated.length === 0 && status.silent.length > 0) undecidedMs = nowMs
    if (nowMs - undecidedMs > NEXT_CHECK_MS || nowMs - startMs > SILENT_MAX_MS) return tooOld(status)
    await sleep(VERSION_GATE.pauseMs, { signal })
  }
}

function tooOld({ version, outdated, silent }: VersionStatus): ShoalError {
  const lagging = outdated.length > 0 ? outdated : silent
  const who = lagging.length > 0 ? lagging.join(', ') : 'the older ones (`shoal report` shows their versions)'
  return new ShoalError(
    'TOO_OLD',
    { what: 'the mesh', version, needed: TEMPORARY_SINCE },
    `a temporary peer needs version ${TEMPORARY_SINCE} of the mesh, which uses version ${version} until all its peers run Shoal 0.8.0 or newer: ` +
      `upgrade ${who}, and start this peer again`,
  )
}
