import type { Command } from 'commander'
import { nameDistance } from '../base/name-distance.ts'
import { ERROR_EXPLANATIONS } from './error-explanations.ts'

const COLUMNS_MAX = 100
const SUGGESTIONS_MAX = 3

/** Explains an error code, in any letter case. Otherwise it fails with the nearest codes and commands. */
export function explainTopic(topic: string, help: Command): string {
  const code = topic.toUpperCase().replaceAll(/[- ]/g, '_')
  const [, found] = Object.entries(ERROR_EXPLANATIONS).find(([name]) => name === code) ?? []
  if (found === undefined) {
    const nearest = nearestNames(topic, [...commandPaths(help.parent!), ...Object.keys(ERROR_EXPLANATIONS)])
    const advice =
      nearest.length > 0 ? `The nearest names are: ${nearest.join(', ')}` : '`shoal help` lists the commands'
    help.error(`error: there is no command or error code '${topic}'. ${advice}.`)
  }
  const columns = Math.min(process.stdout.columns || 80, COLUMNS_MAX)
  return [`${code}: ${found.meaning}`, `What to do: ${found.advice}`, `Retry: ${found.retry}`]
    .map(paragraph => `${help.createHelp().boxWrap(paragraph, columns)}\n`)
    .join('\n')
}

function commandPaths(parent: Command): string[] {
  return parent
    .createHelp()
    .visibleCommands(parent)
    .flatMap(command => [command.name(), ...commandPaths(command).map(path => `${command.name()} ${path}`)])
}

/** A subcommand also matches by its own name, so that `put` finds `fs put`. */
function nearestNames(topic: string, names: readonly string[]): string[] {
  const distance = (name: string): number =>
    Math.min(nameDistance(topic, name), nameDistance(topic, name.split(' ').at(-1)!))
  return names
    .filter(name => distance(name) <= 0.4)
    .toSorted((a, b) => distance(a) - distance(b))
    .slice(0, SUGGESTIONS_MAX)
}
