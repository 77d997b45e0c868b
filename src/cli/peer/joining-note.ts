/** The line that warns of what a peer takes on when it joins without `--temporary`. */
export function joiningNote(who: string, weight: number | undefined): string {
  const duty = weight === 0 ? 'will store no data, but may vote' : 'will store data and may vote'
  return `${who} ${duty}. On a machine that may vanish, such as a spot instance or a laptop, use --temporary.`
}
