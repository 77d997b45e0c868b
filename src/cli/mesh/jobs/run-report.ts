import { stripVTControlCharacters } from 'node:util'
import { messageOf } from '../../../base/caught-value.ts'
import { statusOf, type JobListing, type MeshOperations, type RunOutput } from '../../../node/control.ts'
import { findRun, type ListedRun } from '../../job/follow-run.ts'
import { STATUS_COLORS } from '../../job/status-colors.ts'
import { compactTable } from '../../terminal/table.ts'
import { colors } from '../../terminal/terminal.ts'
import { humanBytes, humanMs, humanTime } from '../../../base/units.ts'
import { jobTable } from './mesh-jobs.ts'
import { indented } from './query-report.ts'

/** Lines at the end of a run's output that its report shows. */
const TAIL_LINES = 20

/** What `shoal job --json` prints for a run. */
export interface RunDetails extends ListedRun {
  jobs: JobListing[]
  output: RunOutput[]
  /** Why `output` is incomplete. */
  outputError?: string
}

/** A run with the jobs that it has started. @throws JOB_UNKNOWN */
export async function listedRun(
  mesh: MeshOperations,
  runId: string,
  signal: AbortSignal,
): Promise<ListedRun & { jobs: JobListing[] }> {
  const all = await mesh.jobs({ signal })
  return { ...findRun(all, runId), jobs: all.filter(({ startedBy }) => startedBy?.runId === runId) }
}

/** Only the output needs a leader, so the rest is reported without it. @throws JOB_UNKNOWN */
export async function runDetails(
  mesh: MeshOperations,
  runId: string,
  signal: AbortSignal,
): Promise<RunDetails> {
  const run = await listedRun(mesh, runId, signal)
  const output: RunOutput[] = []
  try {
    for await (const piece of mesh.runOutput(runId, { signal })) output.push(piece)
    return { ...run, output }
  } catch (error) {
    signal.throwIfAborted()
    return { ...run, output, outputError: messageOf(error) }
  }
}

/** The text of `shoal job` for a run. */
export function describeRun(run: RunDetails, nameOf: (peer: string) => string, nowMs: number): string {
  const { jobId, name, startedMs, endedMs = nowMs, reason, jobs } = run
  const { program, isScheduled, scheduledMs, attempts } = run.submitted
  const status = statusOf(run)
  const took = `${run.status === 'running' ? 'for' : 'in'} ${humanMs(Math.max(0, endedMs - startedMs))}`
  const what = name === program.file ? name : `${name}: ${program.file}`
  const head = [
    `run ${colors.bold(jobId)}  ${STATUS_COLORS[status](status)} ${took}`,
    indented(`${what}, with at most ${humanBytes(program.memoryBytes)} of memory`),
    `  ${isScheduled ? 'scheduled for' : 'submitted'} ${humanTime(scheduledMs)}`,
    ...(reason === undefined ? [] : [indented(reason)]),
  ]
  return [
    head.join('\n'),
    ...(attempts.length === 0 ? [] : [attemptTable(run, nameOf, nowMs)]),
    ...(jobs.length === 0 ? [] : [jobTable(jobs, nowMs)]),
    outputText(run),
  ].join('\n\n')
}

function attemptTable({ submitted }: ListedRun, nameOf: (peer: string) => string, nowMs: number): string {
  return compactTable(submitted.attempts, [
    ['ATTEMPT', (_, index) => (submitted.earlierAttempts ?? 0) + index + 1, 'right'],
    ['PEER', ({ peer }) => nameOf(peer)],
    ['STATUS', ({ end }) => STATUS_COLORS[end?.outcome ?? 'running'](end?.outcome ?? 'running')],
    ['STARTED', ({ startedMs }) => humanTime(startedMs)],
    ['TOOK', ({ startedMs, end }) => humanMs(Math.max(0, (end?.atMs ?? nowMs) - startedMs)), 'right'],
    ['EXIT', ({ end }) => end?.exitCode, 'right'],
    ['REASON', ({ end }) => end?.reason, 'cut'],
  ])
}

function outputText({ jobId, output, outputError }: RunDetails): string {
  if (outputError !== undefined) return `its output cannot be read now: ${outputError}`
  if (output.length === 0) return colors.dim('no output')
  const last = output.filter(({ attempt }) => attempt === output.at(-1)?.attempt)
  const lines = stripVTControlCharacters(last.map(({ text }) => text).join(''))
    .trimEnd()
    .split('\n')
  const isWhole = last.length === output.length && lines.length <= TAIL_LINES
  const title = isWhole ? 'output' : `end of the output (\`shoal job ${jobId} --output\` prints all)`
  return `${colors.dim(title)}\n${indented(lines.slice(-TAIL_LINES).join('\n'))}`
}
