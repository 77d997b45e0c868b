export { humanBytes, humanMs, humanTime } from '../../base/units.ts'

export function counted(count: number, thing: string): string {
  return `${count} ${count === 1 ? thing : `${thing.replace(/(?<=[^aeiou])y$/, 'ie')}s`}`
}
