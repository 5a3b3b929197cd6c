/** Formats a time for display, such as "2027-01-02 10:15 UTC". */
export function formatUtcMinute(time: string | number | Date): string {
  return `${new Date(time).toISOString().slice(0, 16).replace("T", " ")} UTC`;
}
