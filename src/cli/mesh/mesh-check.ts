import { connectivityOf, healthNotes, type MeshReport } from '../../node/control.ts'
import { attached } from '../attached.ts'
import { describeLeader, replicationProblems, health, slowLinks, healthWarningLines } from './mesh-status.ts'
import type { Settings } from '../settings.ts'
import { print, printJson } from '../terminal/terminal.ts'

/** Exit codes of `shoal status --check`. As for all commands, 1 is a failure and 2 a usage error. */
const EXITS = { well: 0, degraded: 3, critical: 4 } as const

export interface Check {
  state: keyof typeof EXITS
  /** Problems, most severe first. */
  reasons: string[]
  /** Slow links, zones, and the problems of temporary peers, which do not affect `state`. Absent when there are none. */
  notes?: string[]
}

/** `shoal status --check`: prints only problems. */
export async function showCheck(settings: Settings): Promise<void> {
  await attached(settings, async (mesh, signal) => {
    const report = await mesh.report({ signal })
    // A peer stops reporting a lost log when it is removed from the voters, which can happen during the report.
    const { voters } = await mesh.status({ signal })
    const check = checkOf({ ...report, status: { ...report.status, voters } })
    process.exitCode = EXITS[check.state]
    if (settings.json) printJson(check)
    else print([check.state, ...check.reasons, ...(check.notes ?? [])].join('\n'))
  })
}

/**
 * Classifies a mesh for monitoring. `critical`: writes are unavailable, or some files are unreadable. `degraded`:
 * everything works, but something needs repair or attention.
 */
export function checkOf(report: MeshReport): Check {
  const { members, leader, voters, votersTarget, files } = report.status
  const critical: string[] = []
  const degraded: string[] = []
  const [leads, safety] = describeLeader(report)
  const spare = voters.length - (Math.floor(voters.length / 2) + 1)
  if (leader === undefined) critical.push(leads!, safety!)
  else if (voters.length < votersTarget || connectivityOf(report).mayBeLost < spare) degraded.push(safety!)
  for (const member of members) {
    if (member.temporary === true) continue
    const isHealthy = member.state === 'left' || (member.state === 'up' && member.liveness === 'alive')
    if (!isHealthy || member.quarantined) degraded.push(`${member.name} is ${health(member)}`)
  }
  const problems = replicationProblems(report)
  if (problems.length > 0) (files.missing > 0 ? critical : degraded).push(`replicas: ${problems.join('; ')}`)
  degraded.push(...healthWarningLines(report).filter(line => line !== ''))
  const state = critical.length > 0 ? 'critical' : degraded.length > 0 ? 'degraded' : 'well'
  const notes = [...slowLinks(report), ...healthNotes(report)]
  return { state, reasons: [...critical, ...degraded], ...(notes.length > 0 && { notes }) }
}
