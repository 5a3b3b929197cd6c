from database import engine, notes
from fastapi import FastAPI, WebSocket
from sqlalchemy import select

app = FastAPI()


@app.get("/")
def list_notes():
    with engine.connect() as connection:
        return connection.scalars(select(notes.c.text)).all()


@app.post("/", status_code=201)
def add_note(text: str):
    with engine.begin() as connection:
        connection.execute(notes.insert().values(text=text))


@app.websocket("/echo")
async def echo(socket: WebSocket):
    await socket.accept()
    async for message in socket.iter_text():
        await socket.send_text(message)
