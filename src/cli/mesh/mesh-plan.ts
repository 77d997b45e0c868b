import type { FailureImpact } from '../../node/control.ts'
import { attached } from '../attached.ts'
import type { Settings } from '../settings.ts'
import { table } from '../terminal/table.ts'
import { colors, print, printJson } from '../terminal/terminal.ts'
import { counted, humanBytes, humanMs } from '../../base/units.ts'

/** Maximum rows of transfers and paths; `--json` has more. */
const SHOWN_MAX = 10

/** `shoal plan --if-peer-dies`. @throws CONFIG_INVALID when there is no such member. */
export async function showFailurePlan(
  { ifPeerDies }: { ifPeerDies: string },
  settings: Settings,
): Promise<void> {
  await attached(settings, async (mesh, signal) => {
    const plan = await mesh.planIfPeerDies(ifPeerDies, { signal })
    if (settings.json) printJson(plan)
    else print(describePlan(plan))
  })
}

export function describePlan(plan: FailureImpact): string {
  const { name, blocks, bytes, copies, copyBlocks, copyBytes, graceMs, copyMs, bytesPerSecond } = plan
  const lines = [`${name} holds ${counted(blocks, 'block')}, ${humanBytes(bytes)}. If it failed now:`, '']
  if (copyBlocks === 0) lines.push('nothing could or would be re-replicated')
  else {
    lines.push(
      `after a grace period of ${humanMs(graceMs)}, ${counted(copyBlocks, 'block')} (${humanBytes(copyBytes)}) would be re-replicated, ` +
        `in about ${humanMs(copyMs)} at ${humanBytes(bytesPerSecond)}/s into each peer`,
      '',
      table(copies.slice(0, SHOWN_MAX), [
        ['FROM', copy => copy.from],
        ['TO', copy => copy.to],
        ['BLOCKS', copy => copy.blocks, 'right'],
        ['BYTES', copy => humanBytes(copy.bytes), 'right'],
      ]),
    )
    if (copies.length > SHOWN_MAX) lines.push(colors.dim(`… and ${copies.length - SHOWN_MAX} more pairs`))
  }
  if (plan.unplaced > 0)
    lines.push('', colors.yellow(`${counted(plan.unplaced, 'replica')} would find no peer: too few are left`))
  lines.push('', ...filesAtRisk(plan))
  return lines.join('\n')
}

function filesAtRisk({ lost, lostBlocks, single, singleBlocks }: FailureImpact): string[] {
  const lines: string[] = []
  const list = (paths: FailureImpact['lost']): string =>
    paths
      .slice(0, SHOWN_MAX)
      .map(({ path, blocks }) => `  ${path} (${counted(blocks, 'block')})`)
      .join('\n')
  if (lostBlocks > 0)
    lines.push(colors.red(`${counted(lostBlocks, 'block')} would have no live replica:`), list(lost))
  if (singleBlocks > 0)
    lines.push(
      colors.yellow(
        `${counted(singleBlocks, 'block')} would have one live replica, and be re-replicated at once:`,
      ),
      list(single),
    )
  return lines.length > 0 ? lines : ['every block would still have two live replicas or more']
}
