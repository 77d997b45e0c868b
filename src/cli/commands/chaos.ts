import { type Command, InvalidArgumentError } from 'commander'
import { FAULTS, MODELS, type FaultName, type ModelName } from '../chaos/names.ts'
import { wholeNumber } from '../settings.ts'
import { command } from './command-builder.ts'

export function chaosCommand(): Command {
  const check = command('check', 'Check a recorded history for linearizability.')
    .argument('<file>', 'JSON lines written by --history')
    .optionWithDefault(
      '--model <name>',
      `model to check against: ${MODELS.join(', ')}`,
      parseModel,
      'namespace',
    )
    .examples('shoal chaos check chaos.jsonl')
    .runs(async () => (await import('../chaos/check-history.ts')).checkHistory)
  return command(
    'chaos',
    'Inject faults into the local mesh. Clients read and write meanwhile, and the command checks that no acknowledged ' +
      'write is lost, no read returns wrong bytes, and the history is linearizable. Exits with 1 if a check fails.',
  )
    .optionWithDefault(
      '--actions <list>',
      `comma-separated faults: ${FAULTS.join(', ')}; cut (a network partition) and fill (a full disk) need peers with --allow-chaos`,
      parseFaults,
      ['kill', 'pause', 'corrupt'],
    )
    .optionWithDefault('--rounds <n>', 'number of faults to inject', wholeNumber('--rounds', 1, 100_000), 5)
    .optionWithDefault('--clients <n>', 'number of concurrent clients', wholeNumber('--clients', 1, 64), 6)
    .option(
      '--seed <n>',
      'seed for choosing faults and peers (default: random)',
      wholeNumber('--seed', 0, 2 ** 31),
    )
    .option('--history <file>', 'record each client operation and its result as a JSON line')
    .option('--dir <dir>', 'directory that contains .shoal (default: search upwards from here)')
    .option('--yes', 'do not ask for confirmation')
    .examples(
      'shoal up --peers 5 --allow-chaos',
      'shoal chaos --actions kill,kill-worker,pause,cut,corrupt,fill --rounds 10 --history chaos.jsonl',
      'shoal chaos check chaos.jsonl',
    )
    .runs(async () => (await import('../chaos/run-chaos.ts')).runChaos)
    .addCommand(check)
}

function parseFaults(text: string): FaultName[] {
  return text.split(',').map(word => {
    const found = FAULTS.find(fault => fault === word.trim())
    if (found === undefined) throw new InvalidArgumentError(`Expected any of ${FAULTS.join(', ')}.`)
    return found
  })
}

function parseModel(text: string): ModelName {
  const found = MODELS.find(model => model === text)
  if (found === undefined) throw new InvalidArgumentError(`Expected one of ${MODELS.join(', ')}.`)
  return found
}
