import { spawnSync } from 'node:child_process'
import { Command, InvalidArgumentError } from 'commander'
import { comparePrograms, programsFrom, report, TRAITS } from '../test/support/optimizer/compare-runs.ts'
import { standalone } from '../test/support/optimizer/run-program.ts'

/** Runs generated programs with and without the optimizer, and exits with 1 if any results differ. */

function wholeNumber(text: string): number {
  if (!/^\d{1,9}$/.test(text)) throw new InvalidArgumentError('Expected a whole number below 10^9.')
  return Number(text)
}

const { from, programs, failures, print } = new Command('compare-optimizer')
  .description('Runs generated programs with and without the optimizer. Each seed is one program.')
  .option('--from <seed>', 'the first seed', wholeNumber, 1)
  .option('--programs <count>', 'the number of programs', wholeNumber, 1000)
  .option(
    '--failures <count>',
    'stop after this many failed programs in a process, or failed processes',
    wholeNumber,
    10,
  )
  .option('--print', 'print each program, and what the optimizer did with it')
  .addHelpText('after', '\nExample: npm run test:optimizer -- --programs 100000')
  .parse()
  .opts<{ from: number; programs: number; failures: number; print?: true }>()

/** The heap grows by some tens of kilobytes with each program, so a long run takes several processes in turn. */
const PROGRAMS_PER_PROCESS = 2000

/** @returns Whether all programs passed. */
async function runHere(): Promise<boolean> {
  const counts = new Map(TRAITS.map(trait => [trait, 0]))
  let done = 0
  let failed = 0
  for await (const verdict of comparePrograms(programsFrom(from, programs))) {
    const traits = TRAITS.filter(trait => verdict.traits[trait])
    for (const trait of traits) counts.set(trait, counts.get(trait)! + 1)
    done++
    if (print) console.log(`${standalone(verdict.program)}\n// Traits: ${traits.join(', ') || 'none'}\n`)
    if (verdict.difference === undefined) continue
    console.error(await report(verdict))
    if (++failed >= failures) break
  }
  const { user, system } = process.cpuUsage()
  const mean = (total: number): string => (total / Math.max(1, done)).toFixed(1)
  const shares = [...counts].map(([trait, count]) => `${trait} ${mean(100 * count)} %`).join(', ')
  console.log(
    `${done} programs from seed ${from}, ${failed} failed (${shares}; ${mean((user + system) / 1000)} ms each)`,
  )
  return failed === 0
}

function runInProcesses(): boolean {
  let failed = 0
  for (let done = 0; done < programs && failed < failures; done += PROGRAMS_PER_PROCESS) {
    const count = Math.min(PROGRAMS_PER_PROCESS, programs - done)
    // The last value of an option counts.
    const args = [...process.argv.slice(1), '--from', `${from + done}`, '--programs', `${count}`]
    if (spawnSync(process.execPath, args, { stdio: 'inherit' }).status !== 0) failed++
  }
  console.log(failed === 0 ? `All ${programs} programs passed.` : `${failed} of these processes failed.`)
  return failed === 0
}

const hasPassed = programs > PROGRAMS_PER_PROCESS ? runInProcesses() : await runHere()
process.exitCode = hasPassed ? 0 : 1
