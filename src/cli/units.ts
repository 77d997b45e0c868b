export { humanBytes, humanMs, humanTime } from '../base/units.ts'

export function counted(count: number, thing: string): string {
  return `${count} ${thing}${count === 1 ? '' : 's'}`
}
