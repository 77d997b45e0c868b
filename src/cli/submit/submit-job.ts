import { invalidOption } from '../../base/errors.ts'
import { isPlugAndPlay, PLUG_AND_PLAY_ADVICE } from '../../base/process/plug-and-play.ts'
import type { JobListing, Schedule } from '../../node/control.ts'
import {
  checkTimetable,
  connectToSubmit,
  nextStoredDueMs,
  replacedBy,
  withNamedVariables,
  type Submitter,
} from '../../node/submit.ts'
import { RUNS } from '../../node/run-config.ts'
import { withConnection } from '../attached.ts'
import { followRun } from '../job/follow-run.ts'
import type { Settings } from '../settings.ts'
import { note, print, printJson } from '../terminal/terminal.ts'
import { jobFiles } from './job-files.ts'

export interface SubmitOptions {
  name?: string
  replace?: boolean
  schedule?: string
  timeZone?: string
  retries?: number
  memory?: number
  timeout?: number
  env?: string[]
  files?: string[]
  packages?: string[]
  /** Follow the run's output, and exit with its code. */
  follow: boolean
}

/** `shoal submit`. All that can be checked here is checked before anything is stored. */
export async function submitJob(
  file: string,
  args: readonly string[],
  options: SubmitOptions,
  settings: Settings,
): Promise<void> {
  const { name, schedule: cron, timeZone, retries, memory: memoryBytes, files = [], packages = [] } = options
  checkOptions(options)
  checkTimetable({ cron, timeZone })
  const runtimeEnv = withNamedVariables({ envVars: variablesOf(options.env ?? []), files, packages })
  const submission = {
    ...(await jobFiles(file)),
    args,
    name,
    replace: options.replace,
    cron,
    timeZone,
    retries,
    memoryBytes,
    timeoutMs: options.timeout,
    runtimeEnv,
  }
  if (isPlugAndPlay() && submission.imported.size > 0) note(PLUG_AND_PLAY_ADVICE)
  await withConnection(connectToSubmit, 'shoal submit', settings, async (mesh, signal) => {
    const runId = await mesh.submit(submission, { signal })
    if (runId === undefined) return await showSchedule(mesh, name, settings, signal)
    // The run is submitted, so a failure to list the others must not fail the command.
    noteSameName(runId, await mesh.jobs({ signal }).catch(() => []))
    if (options.follow) {
      note(`run ${runId} is submitted; it goes on after Ctrl-C, and \`shoal cancel ${runId}\` ends it`)
      process.exitCode = await followRun(mesh, runId, settings, signal)
    } else if (settings.json) printJson({ jobId: runId })
    else {
      print(runId)
      note(`\`shoal job ${runId} --follow\` shows its output`)
    }
  })
}

/** Several runs may share a name, as when one program gets different arguments, so this is no error. */
function noteSameName(runId: string, jobs: readonly JobListing[]): void {
  const name = jobs.find(({ jobId }) => jobId === runId)?.name
  const others = jobs.filter(job => job.submitted !== undefined && job.name === name && job.jobId !== runId)
  const replaced = others.find(({ reason }) => reason === replacedBy(runId))
  const running = others.find(({ status }) => status === 'running')
  if (replaced !== undefined) note(`run ${replaced.jobId} of ${name} is replaced`)
  else if (running !== undefined)
    note(
      `run ${running.jobId} of ${name} has not ended, and goes on. To hand a stream over to new code, ` +
        `let the new run fail or cancel it (\`shoal cancel ${runId}\`), and submit with --replace`,
    )
}

function checkOptions({ name, schedule, timeout = 0, follow }: SubmitOptions): void {
  if (timeout > RUNS.timeoutMaxMs)
    throw invalidOption('--timeout', `it must be at most ${RUNS.timeoutMaxMs / 86_400_000} days`)
  if (name !== undefined && !/^[\p{L}\p{N}][\p{L}\p{M}\p{N}_. -]{0,63}$/u.test(name))
    throw invalidOption(
      '--name',
      'it must be up to 64 letters, digits, spaces and _.-, and begin with a letter or digit',
    )
  if (schedule === undefined) return
  if (name === undefined)
    throw invalidOption('--schedule', 'a schedule needs a --name, by which it is paused or replaced')
  if (follow)
    throw invalidOption(
      '--wait',
      `a schedule has no end; \`shoal schedule trigger ${name} --wait\` runs it now`,
    )
}

/** The variables of `--env NAME[=VALUE]`. */
export function variablesOf(given: readonly string[]): Record<string, string> {
  return Object.fromEntries(
    given.map(text => {
      const at = text.indexOf('=')
      const [name, value] = at < 0 ? [text, process.env[text]] : [text.slice(0, at), text.slice(at + 1)]
      if (!/^[^\s,]+$/.test(name))
        throw invalidOption('--env', 'give one NAME or NAME=VALUE, and repeat the option for more')
      if (value === undefined) throw invalidOption('--env', `${name} is not set`)
      return [name, value]
    }),
  )
}

async function showSchedule(
  mesh: Submitter,
  name: string | undefined,
  settings: Settings,
  signal: AbortSignal,
): Promise<void> {
  const schedule = (await mesh.schedules({ signal })).find(each => each.name === name)
  if (settings.json) printJson(schedule)
  else if (schedule?.nextMs === undefined)
    print(`${name} is paused: \`shoal schedule resume ${name}\` continues it`)
  else
    print(
      `${name} runs at "${schedule.cron}" in ${schedule.timeZone}, next at\n${nextTimes(schedule, schedule.nextMs)}`,
    )
}

/** Three times with their weekdays show whether the expression means what its author thinks. */
function nextTimes(schedule: Schedule, firstMs: number): string {
  const secondMs = nextStoredDueMs(schedule, Math.max(firstMs, Date.now()))
  const style = { timeZone: schedule.timeZone, dateStyle: 'full', timeStyle: 'long' } as const
  return [firstMs, secondMs, nextStoredDueMs(schedule, secondMs)]
    .map(atMs => `  ${new Date(atMs).toLocaleString('en-GB', style)}`)
    .join('\n')
}
