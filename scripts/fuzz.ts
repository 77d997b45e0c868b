import { Command, InvalidArgumentError } from 'commander'
import { FUZZ_TARGETS, playRound } from '../test/fuzz/play.ts'

/** Feeds our parsers with input that follows from seeds, for as long as is wanted; exits with 1 when one broke a promise. */

function whole(text: string): number {
  const value = Number(text)
  if (!Number.isSafeInteger(value) || value < 0)
    throw new InvalidArgumentError('a whole number of at least 0')
  return value
}

const NAMES = FUZZ_TARGETS.map(({ name }) => name)

function known(name: string): string {
  if (!NAMES.includes(name)) throw new InvalidArgumentError(`one of ${NAMES.join(', ')}`)
  return name
}

const { from, minutes, seeds, failures, only } = new Command('fuzz')
  .description('Feeds parsers with damaged and unusual input. Each seed is one round of each parser.')
  .option(
    '--from <seed>',
    'first seed; without it a new one each time',
    whole,
    Math.floor(Math.random() * 2 ** 31),
  )
  .option('--minutes <count>', 'how long', whole, 60)
  .option('--seeds <count>', 'how many seeds, however long that takes', whole)
  .option('--only <parser>', `one parser: ${NAMES.join(', ')}`, known)
  .option('--failures <count>', 'stop after so many failures', whole, 10)
  .addHelpText('after', '\nExample: npm run test:fuzz -- --minutes 480')
  .parse()
  .opts<{ from: number; minutes: number; seeds?: number; failures: number; only?: string }>()

/** Prints a line each time: when a parser hangs, the last line shows the seed to start from. */
const TOLD_EVERY_MS = 10_000

const targets = FUZZ_TARGETS.filter(({ name }) => only === undefined || name === only)
const endMs = performance.now() + minutes * 60_000
let toldMs = performance.now()
let failed = 0
let seed = from
const isDue = (): boolean => (seeds === undefined ? performance.now() < endMs : seed < from + seeds)
for (; isDue() && failed < failures; seed++) {
  for (const target of targets) {
    const failure = await playRound(target, seed)
    if (failure === undefined) continue
    failed++
    console.error(`seed ${seed} (${target.name}): ${failure.stack}`)
    console.error(`to see it: npm run test:fuzz -- --only ${target.name} --from ${seed} --seeds 1`)
  }
  if (performance.now() - toldMs < TOLD_EVERY_MS) continue
  toldMs = performance.now()
  console.log(`${seed - from + 1} seeds, the last ${seed}; ${failed} failed`)
}
console.log(`${seed - from} seeds from ${from}, ${failed} failed`)
process.exitCode = failed === 0 ? 0 : 1
