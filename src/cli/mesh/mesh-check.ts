import { connectivityOf, type MeshReport } from '../../node/control.ts'
import { attached } from '../attached.ts'
import { describeLeader, replicationProblems, health, slowLinks, healthWarningLines } from './mesh-status.ts'
import type { Settings } from '../settings.ts'
import { print, printJson } from '../terminal/terminal.ts'

/** What `shoal status --check` ends with; 1 and 2 are those of all commands: it failed, it was used wrongly. */
const EXITS = { well: 0, degraded: 3, critical: 4 } as const

export interface Check {
  state: keyof typeof EXITS
  /** What is not as it should be, the worst first. */
  reasons: string[]
  /** Worth knowing, and no fault: slow links. Absent when there are none. */
  notes?: string[]
}

/** `shoal status --check`: says only what is wrong. */
export async function showCheck(settings: Settings): Promise<void> {
  await attached(settings, async (mesh, signal) => {
    const check = checkOf(await mesh.report({ signal }))
    process.exitCode = EXITS[check.state]
    if (settings.json) printJson(check)
    else print([check.state, ...check.reasons, ...(check.notes ?? [])].join('\n'))
  })
}

/**
 * Judges a mesh for scripts and monitors. `critical`: nothing can be changed, or some files cannot be read. `degraded`: all
 * works, and something is to be repaired or to be looked at.
 */
export function checkOf(report: MeshReport): Check {
  const { members, leader, voters, files } = report.status
  const critical: string[] = []
  const degraded: string[] = []
  const [leads, safety] = describeLeader(report)
  const spare = voters.length - (Math.floor(voters.length / 2) + 1)
  if (leader === undefined) critical.push(leads!, safety!)
  else if (connectivityOf(report).mayBeLost < spare) degraded.push(safety!)
  for (const member of members) {
    const isHealthy = member.state === 'left' || (member.state === 'up' && member.liveness === 'alive')
    if (!isHealthy || member.quarantined) degraded.push(`${member.name} is ${health(member)}`)
  }
  const problems = replicationProblems(report)
  if (problems.length > 0) (files.missing > 0 ? critical : degraded).push(`replicas: ${problems.join('; ')}`)
  degraded.push(...healthWarningLines(report).filter(line => line !== ''))
  const state = critical.length > 0 ? 'critical' : degraded.length > 0 ? 'degraded' : 'well'
  const notes = slowLinks(report)
  return { state, reasons: [...critical, ...degraded], ...(notes.length > 0 && { notes }) }
}
