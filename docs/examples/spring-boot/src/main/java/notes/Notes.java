package notes;

import java.util.List;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.http.ResponseEntity;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.web.bind.annotation.*;
import org.springframework.web.servlet.support.ServletUriComponentsBuilder;

@SpringBootApplication
@RestController
public class Notes {
    private final JdbcTemplate database;

    Notes(JdbcTemplate database) {
        this.database = database;
    }

    @GetMapping("/")
    List<String> list() {
        return database.queryForList("SELECT text FROM spring_notes", String.class);
    }

    @PostMapping("/")
    ResponseEntity<Void> add(@RequestParam String text) {
        database.update("INSERT INTO spring_notes (text) VALUES (?)", text);
        return ResponseEntity.created(ServletUriComponentsBuilder.fromCurrentRequestUri().build().toUri()).build();
    }

    public static void main(String[] args) {
        SpringApplication.run(Notes.class, args);
    }
}
