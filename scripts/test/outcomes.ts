import { appendFileSync, existsSync, readFileSync } from 'node:fs'

export interface Outcome {
  hasPassed: boolean
  seconds: number
}

/** Each step has a log, which is only appended to, so that it survives an interruption at any moment. */
export function appendOutcome(log: string, name: string, { hasPassed, seconds }: Outcome): void {
  appendFileSync(log, `${name}\t${seconds}\t${hasPassed ? 'passed' : 'failed'}\n`)
}

/** The latest outcome of each name in a log. */
export function readOutcomes(log: string): Map<string, Outcome> {
  const lines = (existsSync(log) ? readFileSync(log, 'utf8') : '').matchAll(/^(.+)\t(\d+)\t(\w+)$/gm)
  return new Map(
    lines.map(([, name, seconds, state]) => [
      name!,
      { hasPassed: state === 'passed', seconds: Number(seconds) },
    ]),
  )
}

/** Records a failure that came to light outside the file's tests. Its time is kept. */
export function appendFailure(log: string, name: string): void {
  appendOutcome(log, name, { hasPassed: false, seconds: readOutcomes(log).get(name)?.seconds ?? 0 })
}
