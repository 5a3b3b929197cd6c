import { database } from "./app/database.js";

await database().query("CREATE TABLE IF NOT EXISTS notes (id INT AUTO_INCREMENT PRIMARY KEY, body TEXT NOT NULL)");
await database().end();
