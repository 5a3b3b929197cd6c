import { refresh } from "next/cache";
import { connection } from "next/server";
import { database } from "./database.js";

async function addNote(form) {
  "use server";
  await database().execute("INSERT INTO notes (body) VALUES (?)", [String(form.get("body"))]);
  refresh();
}

export default async function Page() {
  // Render for each request. Each server has its own cache, so a cached page would miss the other servers' notes.
  await connection();
  const [notes] = await database().query("SELECT id, body FROM notes ORDER BY id DESC LIMIT 200");
  return (
    <main>
      <h1>Notes</h1>
      <form action={addNote}>
        <input name="body" required /> <button>Add</button>
      </form>
      <ul>
        {notes.map(({ id, body }) => (
          <li key={id}>{body}</li>
        ))}
      </ul>
      <footer>{`Served by ${process.env.SERVER_NAME}`}</footer>
    </main>
  );
}
