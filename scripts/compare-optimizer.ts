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
  .option('--failures <count>', 'stop after this many failures', wholeNumber, 10)
  .option('--print', 'print each program, and what the optimizer did with it')
  .addHelpText('after', '\nExample: npm run test:optimizer -- --programs 100000')
  .parse()
  .opts<{ from: number; programs: number; failures: number; print?: true }>()

const PROGRESS_EVERY = 1000

const counts = new Map(TRAITS.map(trait => [trait, 0]))
let done = 0
let failed = 0

function printSummary(): void {
  const { user, system } = process.cpuUsage()
  const shares = [...counts].map(([trait, count]) => `${trait} ${((100 * count) / done).toFixed(1)} %`)
  const cost = `${((user + system) / 1000 / done).toFixed(1)} ms each, ${Math.round(process.memoryUsage.rss() / 2 ** 20)} MiB`
  console.log(`${done} programs from seed ${from}, ${failed} failed (${shares.join(', ')}; ${cost})`)
}

for await (const verdict of comparePrograms(programsFrom(from, programs))) {
  const traits = TRAITS.filter(trait => verdict.traits[trait])
  for (const trait of traits) counts.set(trait, counts.get(trait)! + 1)
  done++
  if (print) console.log(`${standalone(verdict.program)}\n// Traits: ${traits.join(', ') || 'none'}\n`)
  if (verdict.difference !== undefined) {
    console.error(await report(verdict))
    if (++failed >= failures) break
  }
  if (done % PROGRESS_EVERY === 0 && done < programs) printSummary()
}
if (done > 0) printSummary()
process.exitCode = failed === 0 ? 0 : 1
